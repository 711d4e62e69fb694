package secret

import (
	"os"
	"sync"
)

// withheld has the variables that Withhold has removed.
var withheld = struct {
	sync.Mutex
	values map[string]string
}{values: make(map[string]string)}

// Withhold removes a variable from the environment of this process, so that the programs that it starts do not get it.
func Withhold(name string) {
	withheld.Lock()
	defer withheld.Unlock()
	if value, set := os.LookupEnv(name); set {
		withheld.values[name] = value
		_ = os.Unsetenv(name) // it does not fail on Unix
	}
}

// LookupEnv is [os.LookupEnv] with the variables that are withheld.
func LookupEnv(name string) (value string, set bool) {
	withheld.Lock()
	defer withheld.Unlock()
	if value, set = os.LookupEnv(name); !set {
		value, set = withheld.values[name]
	}
	return value, set
}

// Getenv is [os.Getenv] with the variables that are withheld.
func Getenv(name string) string {
	value, _ := LookupEnv(name)
	return value
}

// Environ is [os.Environ] with the variables that are withheld. It is for a command that prints a password.
func Environ() []string {
	withheld.Lock()
	defer withheld.Unlock()
	var all []string
	for name, value := range withheld.values {
		all = append(all, name+"="+value)
	}
	return append(all, os.Environ()...)
}
