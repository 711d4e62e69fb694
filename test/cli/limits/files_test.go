package limits

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/kerberos"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/server/auth/jaas"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

func TestHugeFiles(t *testing.T) {
	dir := t.TempDir()
	huge, empty, deep := filepath.Join(dir, authority.CertFile), filepath.Join(dir, "empty"), filepath.Join(dir, "deep")
	check(t, os.WriteFile(huge, nil, 0o600))
	check(t, os.Truncate(huge, 3<<30))
	check(t, os.WriteFile(empty, nil, 0o600))
	check(t, os.WriteFile(deep, []byte("[realms]\n"+strings.Repeat("a = {\nb = c\n", 1000)), 0o600))
	conf, err := kerberos.LoadConfig(empty)
	check(t, err)
	errs := make(map[string]error)
	_, errs["JAAS"] = jaas.Load(huge)
	_, errs["krb5.conf"] = kerberos.LoadConfig(huge)
	_, errs["keytab"] = kerberos.NewAcceptor(conf, "zookeeper/a@B", huge, nil)
	_, errs["certificate"] = tlsconf.Files{Cert: huge}.Certificate()
	_, errs["authority"] = authority.Open(dir)
	_, errs["backup job"] = backupjob.Read(huge)
	for kind, err := range errs {
		if !strings.Contains(fmt.Sprint(err), huge+" is too large: the limit is ") {
			t.Errorf("%s: %v", kind, err)
		}
	}
	if _, err := kerberos.LoadConfig(deep); !strings.Contains(fmt.Sprint(err), "more than 64 levels deep") {
		t.Errorf("nested subsections: %v", err)
	}
}
