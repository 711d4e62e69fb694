package page

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// patience limits each wait for the browser. It says nothing about how fast the page should be.
const patience = 30 * time.Second

// A browser is a chromium that the tests share. Each tab belongs to one test.
type browser struct{ ctx context.Context }

// startBrowser starts chromium, which ends with the test. It can reach only loopback addresses.
func startBrowser(t *testing.T) browser {
	t.Helper()
	path := need.Program(t, "chromium", "chromium")
	options := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath(path), chromedp.UserDataDir(t.TempDir()), chromedp.StartTimeout(patience),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.*"),
	}
	for _, name := range []string{
		"headless", "disable-gpu", "disable-quic", "no-first-run", "disable-background-networking", "disable-component-update", "disable-sync",
		"disable-default-apps", "disable-extensions", "disable-domain-reliability", "no-default-browser-check", "no-pings", "hide-scrollbars",
	} {
		options = append(options, chromedp.Flag(name, true))
	}
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	ctx, end := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, closeAll := chromedp.NewContext(ctx)
	testutil.Must(t, chromedp.Do(ctx))
	t.Cleanup(func() {
		_ = chromedp.Cancel(ctx) // waits for the process
		closeAll()
		end()
	})
	return browser{ctx}
}

// A tab is one page. It records what must not happen: errors in the console, and requests to others than the server.
type tab struct {
	t      *testing.T
	ctx    context.Context
	cancel context.CancelFunc
	base   string

	mu       sync.Mutex
	wrong    []string
	expected []string // parts of messages that a test causes on purpose
}

// open opens the page of a server in a tab with this width. The expected errors may come while it loads.
func (b browser) open(t *testing.T, base, hash string, width int64, dark bool, expected ...string) *tab {
	t.Helper()
	ctx, cancel := chromedp.NewContext(b.ctx)
	p := &tab{t: t, ctx: ctx, base: base, cancel: cancel, expected: expected}
	testutil.Must(t, chromedp.Listen(ctx, p.see))
	t.Cleanup(p.close)
	scheme := "light"
	if dark {
		scheme = "dark"
	}
	colors := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}
	p.do(command(network.Enable, network.EnableParams{}), command(log.Enable, cdp.Empty{}), command(runtime.Enable, cdp.Empty{}),
		command(emulation.SetEmulatedMedia, colors), chromedp.EmulateViewport(width, 900), chromedp.Navigate(base+"/"+hash))
	return p
}

// command returns the action that sends a command to the tab.
func command[P, R any](c cdp.Command[P, R], params P) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, c, params)
		return err
	})
}

// close closes the tab, and reports what must not have happened.
func (p *tab) close() {
	p.cancel()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.wrong {
		p.t.Error(w)
	}
	p.wrong = nil
}

func (p *tab) see(event any) {
	what := ""
	switch e := event.(type) {
	case *network.EventRequestWillBeSent:
		if u, err := url.Parse(e.Request.URL); err != nil || u.Scheme != "data" && !strings.HasPrefix(e.Request.URL, p.base+"/") {
			what = "request to " + e.Request.URL
		}
	case *runtime.EventExceptionThrown:
		what = "exception: " + e.ExceptionDetails.Text
		if e.ExceptionDetails.Exception != nil {
			what += ": " + e.ExceptionDetails.Exception.Description
		}
	case *log.EventEntryAdded:
		if e.Entry.Level == log.EntryLevelError || e.Entry.Level == log.EntryLevelWarning {
			what = fmt.Sprintf("console: %s %s", e.Entry.Text, e.Entry.URL)
		}
	case *runtime.EventConsoleAPICalled:
		what = "console: " + string(e.Type)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, part := range p.expected {
		if strings.Contains(what, part) {
			return
		}
	}
	if what != "" {
		p.wrong = append(p.wrong, what)
	}
}

// expect lets the browser report an error that the test causes on purpose.
func (p *tab) expect(part string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expected = append(p.expected, part)
}

func (p *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	run(p, chromedp.Steps(steps...))
}

// run returns the result of an action.
func run[T any](p *tab, a chromedp.Action[T]) T {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	out, err := chromedp.Run(ctx, a)
	testutil.Must(p.t, err)
	return out
}

// value returns the result of a script as JSON decodes it.
func value[T any](p *tab, script string) T {
	p.t.Helper()
	return run(p, chromedp.Evaluate[T](script))
}

// wait waits until a script returns true.
func (p *tab) wait(script string) {
	p.t.Helper()
	holds := false
	defer func() {
		if !holds {
			p.t.Logf("the page shows\n%s", p.text())
		}
	}()
	testutil.Waiter{Limit: patience, Pause: 20 * time.Millisecond}.Until(p.t, script, func() bool {
		holds = value[bool](p, "Boolean("+script+")")
		return holds
	})
}

// shows waits until the page shows a text.
func (p *tab) shows(text string) {
	p.t.Helper()
	p.wait(fmt.Sprintf("document.body.innerText.includes(%q)", text))
}

func (p *tab) text() string {
	p.t.Helper()
	return value[string](p, "document.body.innerText")
}

// click clicks the button with a text, in the last dialog if there is one.
func (p *tab) click(text string) {
	p.t.Helper()
	find := fmt.Sprintf("[...([...document.querySelectorAll('dialog')].at(-1) ?? document).querySelectorAll('button')].find((b) => b.textContent === %q && !b.disabled)", text)
	p.wait(find)
	value[bool](p, find+".click() === undefined")
}
