package turn

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestRefusalScript(t *testing.T) {
	const closed = `level=INFO msg="connection closed" client=10.0.0.9:40170 why=`
	for text, refusal := range map[string]bool{
		closed + `"SASL: DIGEST-MD5 authentication failed"`:                                                   true,
		closed + `"auth with scheme \"digest\": wrong password"`:                                              true,
		closed + `"TLS handshake: tls: client didn't provide a certificate"`:                                  true,
		closed + `"TLS handshake: read: connection reset by peer"`:                                            false,
		closed + `"TLS handshake timeout: context deadline exceeded"`:                                         false,
		`level=INFO msg="connection closed" client=[fe80::1%eth0]:40170 why="SASL: unknown user"`:             true,
		`level=WARN msg="SASL authentication failed; the client stays connected" client=10.0.0.9:40170 err=x`: true,

		// Connections between servers, which end at any point when an old server stops.
		`level=WARN msg="cannot reach server" port=election sid=3 err="SASL authentication failed: connection reset by peer"`: false,
		`level=WARN msg="connection refused" port=election from=10.0.0.3:52730 err="SASL authentication failed: EOF"`:         false,

		// Text that a client has chosen.
		`level=WARN msg="request failed" path="/SASL authentication failed"`:          false,
		`level=WARN msg="request failed" path="/ msg=\"SASL authentication failed\""`: false,
	} {
		line := "time=2027-01-04T21:06:31.042Z " + text
		log := testutil.TempFile(t, "zookeeper.log", line+"\n")
		found := testutil.Run(t, exec.CommandContext(t.Context(), "sh", "-c", refusalScript, "sh", log))
		if got := strings.TrimSpace(found) == line; got != refusal {
			t.Errorf("%s: counts as a refused client: %v, want %v", text, got, refusal)
		}
	}
}
