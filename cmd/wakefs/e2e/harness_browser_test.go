package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"math"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/security"
	"github.com/chromedp/chromedp"
)

// browser is one tab of Chromium. An error in its console fails the test.
type browser struct {
	t    *testing.T
	ctx  context.Context
	site string // the console's URL

	mu       sync.Mutex
	expected *regexp.Regexp // errors that the test has caused on purpose
	dialogs  []string       // which were all accepted
}

func newBrowser(t *testing.T) *browser {
	t.Helper()
	program, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("chromium is not installed; `make programs` installs it")
	}
	profile, err := os.MkdirTemp("", "wakefs-browser-")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := chromedp.NewExecAllocator(context.Background(), append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(program), chromedp.UserDataDir(profile), chromedp.DisableGPU, chromedp.WindowSize(1280, 900),
		chromedp.WSURLReadTimeout(timeout), chromedp.Flag("no-sandbox", os.Getuid() == 0),
		chromedp.Flag("disable-background-networking", true), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("no-proxy-server", true), chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.*"))...)
	ctx, closeTab := chromedp.NewContext(ctx)
	b := &browser{t: t, ctx: ctx}
	var listeners sync.WaitGroup
	t.Cleanup(func() {
		closeTab()
		stop()
		listeners.Wait()
		_ = os.RemoveAll(profile) // a helper process may still be writing there
	})
	if err := chromedp.Do(ctx); err != nil {
		t.Fatal("cannot start chromium:", err)
	}
	// Without a desktop, no window has the focus, and so no element matches :focus.
	focused := emulation.SetFocusEmulationEnabledParams{Enabled: true}
	if _, err := chromedp.Call(ctx, emulation.SetFocusEmulationEnabled, focused); err != nil {
		t.Fatal(err)
	}
	messages, dialogs := chromedp.Console(ctx), chromedp.Events(ctx, page.JavascriptDialogOpening)
	listeners.Go(func() {
		for m, err := range messages {
			if err != nil {
				return
			}
			b.mu.Lock()
			if (m.IsException() || m.Type == "error") && (b.expected == nil || !b.expected.MatchString(m.Text)) {
				t.Errorf("the browser reports an error: %s (%s)", m.Text, m.URL)
			}
			b.mu.Unlock()
		}
	})
	listeners.Go(func() {
		for d, err := range dialogs {
			if err != nil {
				return
			}
			b.mu.Lock()
			b.dialogs = append(b.dialogs, d.Message)
			b.mu.Unlock()
			// if this fails, the page is gone
			_, _ = chromedp.Call(ctx, page.HandleJavaScriptDialog, page.HandleJavaScriptDialogParams{Accept: true})
		}
	})
	return b
}

// tolerate makes the errors that match a regular expression pass from now on.
func (b *browser) tolerate(errors string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expected = regexp.MustCompile(errors)
}

// useSite makes open use another URL of the console, such as a proxy's. It may have a path prefix
// and a self-signed certificate.
func (b *browser) useSite(url string) {
	b.t.Helper()
	b.site = strings.TrimSuffix(url, "/")
	ignore := security.SetIgnoreCertificateErrorsParams{Ignore: true}
	if _, err := chromedp.Call(b.ctx, security.SetIgnoreCertificateErrors, ignore); err != nil {
		b.t.Fatal(err)
	}
}

// logIn opens the link that `wakefs web` prints.
func (b *browser) logIn(n *testNode) {
	b.t.Helper()
	link := strings.TrimSpace(n.ok("web"))
	site, _, _ := strings.Cut(link, "/login")
	b.useSite(site)
	b.await(`location.assign(%s), true`, link)
	b.see("#use-link", "Log in")
	b.click("#use-link", "")
	b.see("#verdict", "")
}

// open goes to a path of the console.
func (b *browser) open(path string) {
	b.t.Helper()
	b.leave(func() { b.await(`!window.left || (location.assign(%s), true)`, b.site+path) })
}

// leave calls f, and waits until another page has loaded or a form shows its response.
func (b *browser) leave(f func()) {
	b.t.Helper()
	b.await(`document.addEventListener("answered", () => window.left = false, {once: true}),
		window.left = true`)
	f()
	b.await(`!window.left && document.readyState == "complete"`)
}

// eval returns the value of an expression. Each %s in it stands for an argument.
func eval[T any](b *browser, expression string, args ...any) (T, error) {
	for i := range args {
		text, err := json.Marshal(args[i])
		if err != nil {
			b.t.Fatal(err)
		}
		args[i] = text
	}
	ctx, cancel := context.WithTimeout(b.ctx, timeout)
	defer cancel()
	return chromedp.Run(ctx, chromedp.Evaluate[T](fmt.Sprintf(expression, args...), chromedp.EvalAwaitPromise))
}

// await waits until an expression is true, and shows the page if it never is.
func (b *browser) await(expression string, args ...any) {
	b.t.Helper()
	for end := time.Now().Add(timeout); ; time.Sleep(30 * time.Millisecond) {
		ok, err := eval[bool](b, "!!("+expression+")", append([]any{}, args...)...)
		if ok {
			return
		}
		if time.Now().After(end) {
			text, failed := eval[string](b, `location.href + "\n" + document.body.innerText`)
			b.t.Fatalf("never true: %s with %q (%v)\n%s", expression, args, errors.Join(err, failed), text)
		}
	}
}

// see waits until a visible element has a text.
func (b *browser) see(selector, text string) {
	b.t.Helper()
	b.await(`[...document.querySelectorAll(%s)].some(e => e.checkVisibility() && e.textContent.includes(%s))`, selector, text)
}

// findControl is the expression for the first element within the user's reach that matches a
// selector and has a text.
const findControl = `[...document.querySelectorAll(%s)].find(e => e.checkVisibility() &&
	e.textContent.includes(%s) && (e.closest(":modal") || !document.querySelector(":modal")))`

// click follows the first link or presses the first button that matches a selector and has a text.
func (b *browser) click(selector, text string) {
	b.t.Helper()
	b.leave(func() {
		b.await(`!window.left || `+findControl+`
			?.dispatchEvent(new MouseEvent("click", {bubbles: true, cancelable: true})) !== undefined`, selector, text)
	})
}

// fill replaces the text of a field.
func (b *browser) fill(selector, text string) {
	b.t.Helper()
	b.await(`(e => e && (e.value = %s, e.dispatchEvent(new Event("input", {bubbles: true}))))(document.querySelector(%s))`, text, selector)
}

// drop drags files and folders of this machine onto an element.
func (b *browser) drop(selector string, files ...string) {
	b.t.Helper()
	b.see(selector, "")
	at, err := eval[[2]float64](b, `(r => [r.x + r.width/2, r.y + r.height/2])(document.querySelector(%s).getBoundingClientRect())`, selector)
	for _, step := range []input.DispatchDragEventType{"dragEnter", "dragOver", "drop"} {
		if err == nil {
			_, err = chromedp.Call(b.ctx, input.DispatchDragEvent, input.DispatchDragEventParams{
				Type: step, X: at[0], Y: at[1], Data: &input.DragData{Items: []*input.DragDataItem{}, Files: files, DragOperationsMask: 1},
			})
		}
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// landscape returns a JPEG of hills under a sky, which differs with the seed.
func landscape(t *testing.T, seed, width int) string {
	img, s := image.NewRGBA(image.Rect(0, 0, width, width*2/3)), float64(seed)
	for y := range img.Rect.Dy() {
		for x := range width {
			u, v := float64(x)/float64(width), float64(y)/float64(img.Rect.Dy())
			c := [3]float64{90 + 220*v + 30*math.Sin(s), 140 + 80*v, 220 - 70*v + 25*math.Cos(s)}
			for hill := 1.0; hill <= 3; hill++ {
				if v > 0.38+0.14*hill+0.07*math.Sin((3+hill)*u+s*hill)+0.02*math.Sin(17*u+hill) {
					c = [3]float64{120 - 32*hill, 150 - 26*hill, 170 - 36*hill}
				}
			}
			img.SetRGBA(x, y, color.RGBA{uint8(min(c[0], 255)), uint8(c[1]), uint8(c[2]), 255})
		}
	}
	var b bytes.Buffer
	if err := jpeg.Encode(&b, img, nil); err != nil {
		t.Fatal(err)
	}
	return b.String()
}
