package inventory_test

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/zkctl/zkctl/inventory"
)

// Terraform writes JSON on one line, and jq indents it.
func TestEditsKeepJSON(t *testing.T) {
	type change func(inventory.Source) ([]byte, error)
	host := func(command string) change {
		return func(src inventory.Source) ([]byte, error) {
			text, err := edit(string(src.Text), command)
			return []byte(text), err
		}
	}
	engine := func(hosts ...string) change {
		return func(src inventory.Source) ([]byte, error) {
			return inventory.SetEngine(src, inventory.EngineZkctl, hosts...)
		}
	}
	manage := func(src inventory.Source) ([]byte, error) { return inventory.SetManagedTLS(src, true) }
	const hosts, managed = `"hosts":[{"address":"a"},{"address":"b"}]`, `"tls":{"managed":true},`
	for name, tc := range map[string]struct {
		change     change
		text, want string
	}{
		"remove the first": {host("remove a"), hosts, `"hosts":[{"address":"b"}]`},
		"remove the last":  {host("remove b"), hosts, `"hosts":[{"address":"a"}]`},
		"add a name":       {host("rename b c"), hosts, `"hosts":[{"address":"a"},{"name":"c","address":"b"}]`},
		"address":          {host("address b ::1"), hosts, `"hosts":[{"address":"a"},{"address":"::1"}]`},
		"one engine":       {engine("b"), `"engine":"apache",` + hosts, `"engine":"apache","hosts":[{"address":"a"},{"engine":"zkctl","address":"b"}]`},
		"all engines":      {engine(), `"engine":"apache",` + hosts, `"engine":"zkctl",` + hosts},
		"without Apache":   {inventory.RemoveApache, `"engine":"zkctl",` + hosts + `,"apache":{"unit":"zk"}`, hosts},
		"no tls":           {manage, hosts, managed + hosts},
		"empty tls":        {manage, `"tls":{},` + hosts, managed + hosts},
		"null tls":         {manage, `"tls":null,` + hosts, managed + hosts},
		"tls with a key":   {manage, `"tls":{"quorum":true},` + hosts, `"tls":{"managed":true,"quorum":true},` + hosts},
	} {
		t.Run(name, func(t *testing.T) {
			line := []byte("{" + tc.text + "}")
			var indented bytes.Buffer
			if err := json.Indent(&indented, line, "", "  "); err != nil {
				t.Fatal(err)
			}
			for _, text := range [][]byte{line, indented.Bytes(), bytes.ReplaceAll(indented.Bytes(), []byte("\n"), []byte("\r\n"))} {
				out, err := tc.change(inventory.Source{Name: "hosts.json", Dir: "/", Text: text})
				if err != nil {
					t.Fatal(err)
				}
				var got bytes.Buffer
				if err := json.Compact(&got, out); err != nil || got.String() != "{"+tc.want+"}" {
					t.Errorf("%v, got\n%s\nwant {%s}", err, out, tc.want)
				}
			}
		})
	}
}
