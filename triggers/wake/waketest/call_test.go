package waketest_test

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// handlers put the content of their file into /out, under its name.
var handlers = map[string]func(*wake.Context, wake.Event) error{
	"write": func(c *wake.Context, e wake.Event) error {
		data, err := c.ReadFile(e.Path)
		return errors.Join(err, c.Remove(e.Path), c.WriteFile("/out/"+e.Name, data))
	},
	"read late": func(c *wake.Context, e wake.Event) error {
		w, err := c.Create("/tmp.part")
		if err != nil {
			return err
		}
		text, errRead := c.ReadText(e.Path)
		_, err = w.WriteString(text)
		return errors.Join(errRead, err, w.Close(), c.Rename("/tmp.part", "/out/"+e.Name))
	},
	"named": func(c *wake.Context, e wake.Event) error {
		_, err := c.Copy(e.Path, "/out/"+e.Name)
		return err
	},
	"move": func(c *wake.Context, e wake.Event) error { return c.Rename(e.Path, "/out/"+e.Name) },
}

func TestCallGivesNoFileAReader(t *testing.T) {
	for name, handle := range handlers {
		t.Run(name, func(t *testing.T) {
			w := waketest.New(t, map[string]string{"/in/open": "x", "/in/private": "x", "/in/closed/a": "x", "/in/closed/b": "x"})
			if err := errors.Join(w.Chmod("/in/private", 0o600), w.Chmod("/in/closed", 0o700)); err != nil {
				t.Fatal(err)
			}
			wantOthers := func(file string, want fs.FileMode) {
				t.Helper()
				e := w.Arrive(file)
				err := w.Call(handle, e)
				info, errStat := w.Stat("/out/" + e.Name)
				if err = errors.Join(err, errStat); err != nil {
					t.Fatal(err)
				}
				if info.Mode()&0o004 != want {
					t.Errorf("the result of %s has mode %v", file, info.Mode())
				}
			}

			wantOthers("/in/private", 0)
			wantOthers("/in/closed/a", 0)
			wantOthers("/in/open", 0o004)
			w.Host.Publish = []string{"/out"}
			if name != "named" {
				wantOthers("/in/closed/b", 0o004)
			}
		})
	}
}

func TestCallReplacesNoOtherResult(t *testing.T) {
	for name, handle := range handlers {
		t.Run(name, func(t *testing.T) {
			w := waketest.New(t, nil)
			send := func(file, content string) error {
				w.Write(file, content)
				return w.Call(handle, w.Arrive(file))
			}

			if err := errors.Join(send("/in/may/a", "draft"), send("/in/may/a", "may")); err != nil {
				t.Fatal(err)
			}
			if err := send("/in/june/a", "june"); err == nil || !strings.Contains(err.Error(), `result of "/in/may/a"`) {
				t.Errorf("the second file: %v", err)
			}
			w.Host.Overwrite = []string{"/out"}
			if err := send("/in/july/a", "july"); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestCallMayExtendATable(t *testing.T) {
	w := waketest.New(t, map[string]string{"/in/may/sales": "1", "/in/june/sales": "2"})
	merge := func(c *wake.Context, e wake.Event) error {
		rows, _ := c.ReadText("/out/sales") // the first call finds none
		row, err := c.ReadText(e.Path)
		return errors.Join(err, c.WriteFile("/out/sales", []byte(rows+row)))
	}

	err := errors.Join(w.Call(merge, w.Arrive("/in/may/sales")), w.Call(merge, w.Arrive("/in/june/sales")))
	if got := w.Read("/out/sales"); err != nil || got != "12" {
		t.Errorf("got %q, %v", got, err)
	}
}
