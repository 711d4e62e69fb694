package support

import (
	"errors"
	"io"
	"strings"
	"testing"
)

// A secret of zoo.cfg is masked in all later files, also if its key is written with escapes.
func TestLearnConfig(t *testing.T) {
	s := new(Secrets)
	s.LearnConfig([]byte("dataDir=/d\nssl.keyStore.\\u0070assword=First-Secret1\nssl.quorum.keyStore.password=zookeeper\n"))
	var out strings.Builder
	m := NewMasker(&out, Prose, s)
	_, err := io.WriteString(m, "zookeeper got First-Secret1")
	if err := errors.Join(err, m.Close()); err != nil || out.String() != "zookeeper got "+Masked || m.Count() != 1 {
		t.Errorf("%q, %d masked, %v", out.String(), m.Count(), err)
	}
}
