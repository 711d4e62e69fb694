package record

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/inventory"
)

func TestNewerLinesAreStoredAsComments(t *testing.T) {
	r := revision(t, "purge: {enabled: false}\nconfig: {autopurge.purgeInterval: 30m}\nhosts: [{name: zk1, address: a1, config: {autopurge.purgeInterval: 2}}]\n")
	stored := r.stored()
	if strings.Count(stored.Inventory, newerMark) != 1 || !strings.Contains(stored.Inventory, newerMark+"autopurge.purgeInterval: 30m") {
		t.Errorf("it is stored as\n%s", stored.Inventory)
	}
	if _, err := stored.Servers(); err != nil || stored.stored().loaded().Inventory != r.Inventory {
		t.Errorf("%v; it is loaded as\n%s", err, stored.loaded().Inventory)
	}
}

// A newer release has written the revisions, with a key that this one refuses.
func TestRevisionsAreNotParsed(t *testing.T) {
	list := history(t, three, moved, four)
	for i := range list {
		list[i].Inventory += "future: true\n"
	}
	if got := undone(t, list, revision(t, moved)); !strings.Contains(got, "zk4: would be removed") || !list[0].Lists("a3", "2888") || list[0].Lists("a4", "2888") {
		t.Errorf("with values: %q", got)
	}
	list[0].Values = nil // an earlier release has written the record since
	if got := undone(t, list, revision(t, moved)); !strings.Contains(got, "zk4: would be removed") {
		t.Errorf("without values: %q", got)
	}
}

// leaves calls visit for each exported field below v that is no struct.
func leaves(name string, v reflect.Value, visit func(string, reflect.Value)) {
	if v.Kind() != reflect.Struct {
		visit(name[1:], v)
		return
	}
	for field, value := range v.Fields() {
		if field.IsExported() {
			leaves(name+"."+field.Name, value, visit)
		}
	}
}

// alter gives a field another value.
func alter(v reflect.Value) {
	switch {
	case v.Kind() == reflect.Pointer:
		other := reflect.New(v.Type().Elem())
		if !v.IsNil() {
			other.Elem().Set(v.Elem())
		}
		alter(other.Elem())
		v.Set(other)
	case v.Kind() == reflect.Slice:
		item := reflect.New(v.Type().Elem()).Elem()
		leaves(".", item, func(_ string, field reflect.Value) { alter(field) })
		v.Set(reflect.Append(v, item))
	case v.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.CanInt():
		v.SetInt(v.Int() + 1)
	default:
		v.SetString(v.String() + "x")
	}
}

func TestNoKeyIsForgotten(t *testing.T) {
	// These name the server, differ between operators, or follow from other fields.
	notCompared := []string{"Ensemble", "Name", "ID", "Connection", "SSH", "TLS", "Auth.Login", "Backup.Enabled", "Auth.Servers.Password.Dir", "Paths.BaseDir", "Paths.AllowVolatile", "Ports.SecureClient"}
	_, servers := load(t, "backup: {dir: /backup}\nauth: {users: [{name: a, password: {env: A}}]}\n"+three, nil)
	base := servers[0]
	base.Apache = inventory.Apache{Config: "/etc/zoo.cfg"}
	base.Choices, notCompared = inventory.Choices{}, append(notCompared, "Choices") // see TestDefaultsAreNoSettings
	v := base
	leaves("", reflect.ValueOf(&v).Elem(), func(name string, field reflect.Value) {
		if slices.ContainsFunc(notCompared, func(other string) bool { return strings.HasPrefix(name+".", other+".") }) {
			return
		}
		if alter(field); maps.Equal(valuesOf(v), valuesOf(base)) {
			t.Errorf("valuesOf lacks %s", name)
		}
		v = base
	})
}
