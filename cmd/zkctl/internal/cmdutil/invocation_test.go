package cmdutil

import (
	"strings"
	"testing"
)

func TestInvocationHidesSecrets(t *testing.T) {
	for _, tc := range []struct{ typed, want string }{
		{"install -i hosts.yaml --yes", "zkctl install -i hosts.yaml --yes"},
		{"server start -Dzookeeper.ssl.keyStore.password=x=y z.cfg", "zkctl server start '-Dzookeeper.ssl.keyStore.password=********' z.cfg"},
		{"server start --define=DigestAuthenticationProvider.superDigest=super:x", "zkctl server start '--define=DigestAuthenticationProvider.superDigest=********'"},
		{"backup https://ann:pw@store.example/zk --same-password", "zkctl backup 'https://********@store.example/zk' --same-password"},
	} {
		if got := Invoked(withInvocation(t.Context(), append([]string{"/bin/zkctl"}, strings.Fields(tc.typed)...))).String(); got != tc.want {
			t.Errorf("%s\nis recorded as %s", tc.typed, got)
		}
	}
}
