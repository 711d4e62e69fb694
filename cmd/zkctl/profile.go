//go:build profile

package main

import (
	"log"
	"os"
	"os/signal"
	"runtime/pprof"
	"slices"
	"syscall"
)

// With the build tag profile, a server writes a CPU profile to $TMPDIR until it gets SIGUSR2. See tools/pgo.sh.
func init() {
	if !slices.Contains(os.Args, "start-foreground") {
		return
	}
	f, err := os.CreateTemp("", "*.pprof")
	if err == nil {
		err = pprof.StartCPUProfile(f)
	}
	if err != nil {
		log.Fatal(err)
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGUSR2)
	go func() {
		<-stop
		pprof.StopCPUProfile()
		if err := os.Rename(f.Name(), f.Name()+".done"); err != nil {
			log.Fatal(err)
		}
	}()
}
