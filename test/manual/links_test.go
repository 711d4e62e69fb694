package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

var (
	fenced      = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan    = regexp.MustCompile("(^|[^\\\\])`[^`]*`")
	link        = regexp.MustCompile(`\]\(([^)\s]+)\)|(?:href|src)="([^"]+)"`)
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	namedAnchor = regexp.MustCompile(`<a id="([^"]+)"`)
	notInAnchor = regexp.MustCompile(`[^\pL\pN _-]`)
)

// anchor returns the anchor that GitHub gives to a heading.
func anchor(title string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(title), ""), " ", "-")
}

// anchors returns those of a page. A heading that is repeated gets a number.
func anchors(text string) []string {
	var all []string
	seen := make(map[string]int)
	for _, m := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(text, ""), -1) {
		name := anchor(m[1])
		if seen[name]++; seen[name] > 1 {
			name = fmt.Sprintf("%s-%d", name, seen[name]-1)
		}
		all = append(all, name)
	}
	for _, m := range namedAnchor.FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}

// links returns the targets of the relative links and images of a page.
func links(text string) []string {
	var targets []string
	for _, m := range link.FindAllStringSubmatch(codeSpan.ReplaceAllString(fenced.ReplaceAllString(text, ""), "$1"), -1) {
		if target := m[1] + m[2]; !strings.Contains(target, ":") {
			targets = append(targets, target)
		}
	}
	return targets
}

// follow returns an error if a link of a page leads nowhere.
func follow(page, target string) error {
	file, name, hasAnchor := strings.Cut(target, "#")
	if file != "" {
		page = filepath.Join(filepath.Dir(page), file)
	}
	if !hasAnchor {
		_, err := os.Stat(page)
		return err
	}
	text, err := os.ReadFile(page)
	if err == nil && !slices.Contains(anchors(string(text)), name) {
		return fmt.Errorf("%s has no heading for #%s", page, name)
	}
	return err
}

func TestLinks(t *testing.T) {
	checked := 0
	for _, page := range files(t, ".md", ".") {
		text := testutil.ReadFile(t, page)
		for _, target := range links(string(text)) {
			checked++
			if err := follow(page, target); err != nil {
				t.Errorf("%s: link to %s: %v", page, target, err)
			}
		}
	}
	if checked < 100 {
		t.Errorf("only %d links were found", checked)
	}
}

// pageInMessage matches "docs/backup.md", and a section as in "docs/backup.md, Restore an ensemble".
var pageInMessage = regexp.MustCompile(`docs/[\w/-]+\.md(?:, ([A-Z][\w ]+))?`)

// Messages and comments name pages and sections, too.
func TestPagesNamedInSource(t *testing.T) {
	for _, file := range files(t, ".go", "cmd", "internal", "inventory", "pkg", "templates") {
		text := testutil.ReadFile(t, file)
		for _, m := range pageInMessage.FindAllStringSubmatch(string(text), -1) {
			target, _, _ := strings.Cut(m[0], ",")
			if m[1] != "" {
				target += "#" + anchor(m[1])
			}
			if err := follow(root+"/README.md", target); err != nil {
				t.Errorf("%s names %s: %v", file, m[0], err)
			}
		}
	}
}

func TestLinksOfAlerts(t *testing.T) {
	text := testutil.ReadFile(t, root+"/docs/monitoring/alerts.yaml")
	found := regexp.MustCompile(`runbook_url: \S+/blob/main/(\S+)`).FindAllStringSubmatch(string(text), -1)
	if len(found) == 0 {
		t.Fatal("no alert has a runbook_url")
	}
	for _, m := range found {
		if err := follow(root+"/README.md", m[1]); err != nil {
			t.Error(err)
		}
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	const text = "# Who? `Me`\n\n```\n# comment\n[a](in-code)\n```\n\n`[b](in-code)` [c](https://example.org)\n" +
		"[good](#who-me) [`wrapped`\ntext](page.md) [bad](#comment) ![image](missing.png)\n"
	page := testutil.TempFile(t, "page.md", text)
	all := links(text)
	if want := []string{"#who-me", "page.md", "#comment", "missing.png"}; !slices.Equal(all, want) {
		t.Fatalf("links %q, want %q", all, want)
	}
	for i, target := range all {
		if err := follow(page, target); (err != nil) != (i >= 2) {
			t.Errorf("%s: %v", target, err)
		}
	}
}
