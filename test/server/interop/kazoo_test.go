package interop

import (
	"testing"

	"github.com/zkctl/zkctl/test/need"
)

const (
	kazooPackages = "python3-kazoo"
	python        = "/usr/bin/python3" // Debian's Python can import Debian's packages
)

func needKazoo(t *testing.T) {
	t.Helper()
	need.Python(t, "kazoo", kazooPackages)
}

func TestKazoo(t *testing.T) {
	needKazoo(t)
	t.Run("operations", program{name: "kazoo", args: []string{python, "testdata/kazoo_operations.py"}}.compare)
	t.Run("recipes", program{name: "kazoo recipes", args: []string{python, "testdata/kazoo_recipes.py"}}.compare)
}
