package quota

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHandleBatch(t *testing.T) {
	w := waketest.New(t, map[string]string{
		"/home/ada/a": "12345678", "/home/ada/b/c": "12", "/home/bob/x": "123", "/quota/limits.csv": "/home/ada,8\n*,1KiB\n",
	})
	handle := func(want string, events ...wake.Event) {
		t.Helper()
		if err := HandleBatch(w.Context, events); err != nil {
			t.Fatal(err)
		}
		want = "folder,files,bytes,limit,percent,state,measured\n" + want
		if got := w.Read("/quota/report.csv"); got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
	}
	const now = ",2026-01-02T03:04:05Z\n"
	ada := "/home/ada,2,10,8,125.0,OVER" + now
	handle(ada, w.Arrive("/home/ada/a"), w.Event(wake.Remove, "/home/gone/a"), w.Arrive("/home/ada/b/c"))
	if logs := w.Logs(); len(logs) != 1 || logs[0] != "/home/ada is over its limit: 10 of 8 bytes" {
		t.Errorf("%q", logs)
	}
	handle(ada+"/home/bob,1,3,1024,0.3,ok"+now, w.Arrive("/home/bob/x"))

	w.Write("/quota/limits.csv", "/home/ada,1MiB\n")
	handle("/home/ada,2,10,1048576,0.0,ok"+now+"/home/bob,1,3,,,no limit"+now, w.Arrive("/quota/limits.csv"))
	if err := w.RemoveAll("/home/bob"); err != nil {
		t.Fatal(err)
	}
	handle("/home/ada,2,10,1048576,0.0,ok"+now, w.Event(wake.Remove, "/home/bob/x"))
}

// TestOddFiles uses limits and a report saved by a spreadsheet, an invalid limit, and unusual
// names.
func TestOddFiles(t *testing.T) {
	w := waketest.New(t, map[string]string{
		"/home/ada/a": "1", "/home/bob/b": "", "/home/c\nd/-\xff": "1", "/home/\xff/a": "",
		"/quota/limits.csv": "\ufefffolder;limit\r\n/home/ada/;much\r\n\"/home/bob\";2 KiB\r\n",
		"/quota/report.csv": "\ufefffolder;files;bytes;limit;percent;state;measured\r\n/home/eve;1;2;;;no limit;then\r\n",
	})
	for range 2 {
		var events []wake.Event
		for name := range w.Files() {
			if strings.HasPrefix(name, "/home/") {
				events = append(events, w.Arrive(name))
			}
		}
		if err := HandleBatch(w.Context, events); err != nil {
			t.Fatal(err)
		}
		const now = ",2026-01-02T03:04:05Z\n"
		want := "folder,files,bytes,limit,percent,state,measured\n/home/?,1,0,,,no limit" + now +
			"/home/ada,1,1,much,,the limit is no size such as 10GiB" + now +
			"/home/bob,1,0,2048,0.0,ok" + now + "\"/home/c\nd\",1,1,,,no limit" + now + "/home/eve,1,2,,,no limit,then\n"
		if got := w.Read("/quota/report.csv"); got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
	}
}

func TestLimitWithoutFolderIsLogged(t *testing.T) {
	w := waketest.New(t, map[string]string{"/quota/limits.csv": "folder,limit\n/home/a,1\n/home/b,2\n*,3\n", "/home/a/f": ""})
	err := HandleBatch(w.Context, []wake.Event{w.Arrive("/quota/limits.csv")})
	want := `limits.csv has the limit "2" for "/home/b", which is no folder in /home`
	if logs := w.Logs(); err != nil || len(logs) != 1 || logs[0] != want {
		t.Errorf("%q, %v", logs, err)
	}
}

// TestLimitsOfSpreadsheets checks that a limit is used or reported as unreadable, but never
// ignored.
func TestLimitsOfSpreadsheets(t *testing.T) {
	const unreadable = -1
	for line, want := range map[string]int64{
		"/home/a,2000,": 2000, "/home/a,2000,until May; ask": 2000, "/home/a,2000,2026-05-01": 2000,
		`/home/a,"2,000"`: 2000, "/home/a,2,000": 2000, "/home/a;2.000.000;x,y": 2_000_000, "/home/a\t2\u00a0000": 2000,
		"/home/a;1,5 KiB": 1536, "/home/a,1.5KiB,a;b": 1536, `"/home/a", "1,5 KiB"`: 1536, "/home/a,1,5 KiB": 1536,
		"/home/a, b;7": 7, `"/home/a, b",7`: 7,
		"/home/a;1,500 GiB": unreadable, "/home/a,1.5": unreadable, "/home/a,10 GB": unreadable,
		"/home/a,much,2026": unreadable, "/home/a,99999999 TiB": unreadable, "/home/a,-1": unreadable,
		"/home/a,much,until May; ask": unreadable,
	} {
		folder, limit, _ := parseLimit(line)
		got, err := parseSize(limit)
		if err != nil {
			got = unreadable
		}
		wantFolder := "/home/a"
		if want == 7 {
			wantFolder += ", b"
		}
		if folder != wantFolder || got != want || limit == "" {
			t.Errorf("%s: folder %q, limit %q, %d bytes", line, folder, limit, got)
		}
	}
}

// TestEncodingOfLimits checks that the parameter does not apply to the report, which is UTF-8.
func TestEncodingOfLimits(t *testing.T) {
	Encoding = "windows-1252"
	defer func() { Encoding = "utf-8" }()
	w := waketest.New(t, map[string]string{"/home/jörg/a": "1", "/home/ada/a": "1", "/quota/limits.csv": "/home/j\xf6rg;2KiB\n"})
	for _, name := range []string{"/home/jörg/a", "/home/ada/a"} {
		if err := HandleBatch(w.Context, []wake.Event{w.Arrive(name)}); err != nil {
			t.Fatal(err)
		}
	}
	if got := w.Read("/quota/report.csv"); !strings.Contains(got, "\n/home/jörg,1,1,2048,") {
		t.Error(got)
	}
}
