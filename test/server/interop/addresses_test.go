package interop

import (
	"testing"
)

// Servers with two addresses each can elect and follow each other. The greeting
// of an election connection lists these addresses. Versions before 3.6 do not
// support such lists.
func TestAddressLists(t *testing.T) {
	k := newKinds(t, []kind{apache39, ours, apache})
	e := k.prepare(t, settings{"multiAddress.enabled": "true"})
	replaceInAll(t, e, `(?m)^server\.\d=(127\.\d+\.\d+\.)(\d)(:\d+:\d+)$`, "$0|${1}20$2$3") // server i also has the address 200+i
	e.RestartAll()
	leadByEach(t, k, e)
	sameTrees(t, e)
	checkDigests(t, e)
}
