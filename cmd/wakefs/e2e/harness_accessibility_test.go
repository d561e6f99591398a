package e2e

import (
	"os"
	"strings"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// axeFile is where `make programs` puts axe-core.
const axeFile = "../../../bin/axe.min.js"

// prefer sets the color scheme that the user prefers: light or dark.
func (b *browser) prefer(scheme string) {
	b.t.Helper()
	_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
	})
	if err != nil {
		b.t.Fatal(err)
	}
}

// accessible fails the test if axe-core finds a violation on the open page, light or dark.
func (b *browser) accessible() {
	b.t.Helper()
	source, err := os.ReadFile(axeFile)
	if err != nil {
		b.t.Fatalf("axe-core is missing; `make programs` fetches it: %v", err)
	}
	load := chromedp.Evaluate[bool]("if (!window.axe) {" + string(source) + "\n}; true")
	if _, err := chromedp.Run(b.ctx, load); err != nil {
		b.t.Fatal("cannot load axe-core:", err)
	}
	for _, scheme := range []string{"dark", "light"} {
		b.prefer(scheme)
		options := map[string]any{"resultTypes": []string{"violations"}, "preload": false}
		if scheme == "dark" { // only the colors differ
			options["runOnly"] = []string{"cat.color"}
			options["rules"] = map[string]any{"color-contrast-enhanced": map[string]bool{"enabled": false}}
		}
		// Live updates wait, because axe-core would judge elements that have left the page.
		found, err := eval[[]string](b, `(async () => {
			const apply = update, held = [];
			update = (html) => held.push(html);
			const { violations } = await axe.run(%s);
			update = apply;
			held.forEach(apply);
			return violations.flatMap(v => v.nodes.slice(0, 3).map(n =>
				[location.pathname, v.id, n.html.slice(0, 200), n.failureSummary].join(": ")));
		})()`, options)
		if err != nil {
			b.t.Fatal("cannot run axe-core:", err)
		}
		if len(found) > 0 {
			b.t.Errorf("the %s page is not accessible:\n%s", scheme, strings.Join(found, "\n"))
		}
	}
}

// press sends key events to the element with the focus: a text, or keys such as kb.Escape.
func (b *browser) press(keys string, modifiers ...kb.Modifier) {
	b.t.Helper()
	events := chromedp.KeyEvent(keys, chromedp.KeyModifiers(modifiers...))
	if err := chromedp.Do(b.ctx, events); err != nil {
		b.t.Fatalf("cannot press %q: %v", keys, err)
	}
}

// tabTo presses Tab, or Shift+Tab if that leads there, until the focus is on an element that
// matches a selector and has a text.
func (b *browser) tabTo(selector, text string) {
	b.t.Helper()
	b.await(findControl, selector, text)
	const maxStops = 300
	for range maxStops {
		where, err := eval[string](b, `((focus, goal) => {
			if (focus.matches(%s) && focus.textContent.includes(%s)) return "here";
			const position = goal && focus.compareDocumentPosition(goal);
			return position & Node.DOCUMENT_POSITION_PRECEDING ? "before" : "after";
		})(document.activeElement, `+findControl+`)`, selector, text, selector, text)
		switch {
		case err != nil:
			b.t.Fatal(err)
		case where == "here":
			return
		case where == "before":
			b.press(kb.Tab, kb.ModifierShift)
		default:
			b.press(kb.Tab)
		}
	}
	b.t.Fatalf("the Tab key does not reach %s with %q", selector, text)
}

// typeInto is fill by keyboard.
func (b *browser) typeInto(selector, text string) {
	b.t.Helper()
	b.tabTo(selector, "")
	b.press("a", kb.ModifierCtrl)
	b.press(kb.Delete + text)
}

// enter is click by keyboard.
func (b *browser) enter(selector, text string) {
	b.t.Helper()
	b.tabTo(selector, text)
	b.leave(func() { b.press(kb.Enter) })
}
