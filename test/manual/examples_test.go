package manual

import (
	"regexp"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/kerberos"
	"github.com/zkctl/zkctl/internal/testutil"
)

func TestExampleOfAuthToLocal(t *testing.T) {
	text := testutil.ReadFile(t, root+"/docs/security.md")
	example := regexp.MustCompile("`security.auth_to_local`.*`(RULE:[^`]*)`").FindSubmatch(text)
	if example == nil {
		t.Fatal("docs/security.md has no example of a rule")
	}
	rules, err := kerberos.ParseRules(string(example[1]), "EXAMPLE.COM")
	testutil.Must(t, err)
	rules.RemoveHost, rules.RemoveRealm = true, true
	for principal, want := range map[string]string{
		"hbase/node1@OTHER.ORG": "hbase", // DEFAULT does not apply to another realm
		"kafka/node1@OTHER.ORG": "kafka/node1@OTHER.ORG",
		"ann@EXAMPLE.COM":       "ann",
	} {
		if got, err := rules.ID(principal); got != want || err != nil {
			t.Errorf("%s gives %q for %s, want %q: %v", example[1], got, principal, want, err)
		}
	}
}

var linkToPage = regexp.MustCompile(`\]\([^)\s]*\.md[^)\s]*\)`)

// linksInCode returns the links to pages in the code blocks and spans of a page.
func linksInCode(text string) (found []string) {
	for _, code := range slices.Concat(fenced.FindAllString(text, -1), codeSpan.FindAllString(fenced.ReplaceAllString(text, ""), -1)) {
		found = append(found, linkToPage.FindAllString(code, -1)...)
	}
	return found
}

// A script that rewrites links can take code such as [2](a.*) for one.
func TestNoLinksInCode(t *testing.T) {
	if got := linksInCode("```\n[1](a.md)\n```\n`[2](b.md#c)` [`d`](d.md) `[3](e.*)`"); !slices.Equal(got, []string{"](a.md)", "](b.md#c)"}) {
		t.Errorf("found %q in the sample", got)
	}
	for _, page := range files(t, ".md", ".") {
		text := testutil.ReadFile(t, page)
		for _, found := range linksInCode(string(text)) {
			t.Errorf("%s has %s in code; was it rewritten as a link?", page, found)
		}
	}
}
