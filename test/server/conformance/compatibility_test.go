package conformance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

const compatibilityDoc = "../../../docs/reference/compatibility.md"

// The page must list all operations, errors and words, and the reasons for differences in all cases.
func TestCompatibilityDoc(t *testing.T) {
	text := testutil.ReadFile(t, compatibilityDoc)
	doc := string(text)
	wantListed(t, doc)
	for _, s := range loadScripts(t) {
		for _, reason := range append(mapValues(s.differs), s.spares) {
			if reason != "" && !strings.Contains(doc, "- "+reason+"\n") {
				t.Errorf("case %s: a reason that is not in %s: %s", s.name, compatibilityDoc, reason)
			}
		}
	}
}

func mapValues(m map[string]string) []string {
	list := make([]string, 0, len(m))
	for _, v := range m {
		list = append(list, v)
	}
	return list
}

// wantListed fails the test for operations, errors and words that the page lacks.
func wantListed(t *testing.T, doc string) {
	t.Helper()
	operations, _, _ := strings.Cut(doc, "\n## Errors")
	for code := int32(-200); code <= 200; code++ {
		op := proto.Op(code)
		if name := op.String(); name != fmt.Sprintf("op(%d)", code) && !strings.Contains(operations, fmt.Sprintf("` (%d)", code)) {
			t.Errorf("operation %d, %s, is not listed", code, name)
		}
		err := proto.Code(code)
		if name := err.Error(); name != fmt.Sprintf("error %d", code) && !strings.Contains(doc, fmt.Sprintf("`%s` (%d)", name, code)) {
			t.Errorf("error %d, %s, is not listed", code, name)
		}
	}
	for _, word := range fourletter.Words() {
		if !strings.Contains(doc, "`"+word+"`") {
			t.Errorf("word %s is not listed", word)
		}
	}
}
