package page

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil/gozk"
)

var (
	pictures = flag.String("page.pictures", "", "write pictures of the page to this directory")
	pageURL  = flag.String("page.url", "", "with -page.pictures: the page to open, instead of that of new servers")
)

// TestPictures writes pictures of each view at three widths, light and dark.
func TestPictures(t *testing.T) {
	if *pictures == "" {
		t.Skip("-page.pictures names no directory")
	}
	b := startBrowser(t)
	url := *pageURL
	if url == "" {
		e := start(t)
		url = address(e, e.Follower())
		c := connect(t, e.Addr(e.Follower()))
		fill(t, c)
		gozk.Create(t, c, "/app/lock", "", zk.FlagEphemeral)
	}
	for _, width := range []int64{360, 768, 1440} {
		for _, dark := range []bool{false, true} {
			for name, hash := range map[string]string{
				"overview": "", "clients": "#clients", "events": "#events", "root": "#znodes/", "odd": "#znodes/odd", "many": "#znodes/many",
				"config": "#znodes/app/config", "binary": "#znodes/odd/binary", "large": "#znodes/odd/large", "secret": "#znodes/odd/secret",
			} {
				t.Run(pictureName(name, width, dark), func(t *testing.T) { b.open(t, url, hash, width, dark).picture(pictureName(name, width, dark)) })
			}
			t.Run(pictureName("dialogs", width, dark), func(t *testing.T) { dialogs(b.open(t, url, "#clients", width, dark), width, dark) })
		}
	}
}

func pictureName(name string, width int64, dark bool) string {
	if dark {
		return fmt.Sprintf("%s-%d-dark", name, width)
	}
	return fmt.Sprintf("%s-%d", name, width)
}

func (p *tab) picture(name string) {
	p.t.Helper()
	p.expect("403")
	p.wait("document.querySelector('main section:last-child')?.textContent && !document.body.innerText.includes('Asking the servers')")
	time.Sleep(time.Second) // what comes later is missing in the picture, and nothing else
	if err := os.WriteFile(filepath.Join(*pictures, name+".png"), run(p, chromedp.FullScreenshot(100)), 0o644); err != nil {
		p.t.Error(err)
	}
}

// dialogs shows what a user sees who has signed in.
func dialogs(p *tab, width int64, dark bool) {
	p.click("Sign in")
	p.fillIn("user", "super")
	p.fillIn("password", "secret")
	p.picture(pictureName("sign-in", width, dark))
	p.click("Sign in")
	p.shows("Close…")
	p.picture(pictureName("signed-in", width, dark))
	p.click("Close…")
	p.picture(pictureName("close", width, dark))
	p.click("Cancel")
	value[bool](p, "(location.hash = '#znodes/app/config') !== ''")
	p.click("Change…")
	p.wait("document.querySelector('dialog')")
	p.picture(pictureName("change", width, dark))
	p.click("Change…")
	p.picture(pictureName("confirm", width, dark))
}
