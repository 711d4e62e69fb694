package interop

import (
	"testing"

	"github.com/zkctl/zkctl/test/need"
)

const (
	kazooPackages = "python3-kazoo"
	python        = "/usr/bin/python3" // Debian's Python can import Debian's packages
)

// kazoo returns the program testdata/kazoo_NAME.py.
func kazoo(t *testing.T, name string) program {
	t.Helper()
	need.Python(t, "kazoo", kazooPackages)
	return program{name: "kazoo", args: []string{python, "testdata/kazoo_" + name + ".py"}}
}

func TestKazoo(t *testing.T) {
	t.Run("operations", kazoo(t, "operations").compare)
	t.Run("recipes", kazoo(t, "recipes").compare)
}
