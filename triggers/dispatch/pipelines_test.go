package dispatch

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// handlers plays each function with the handler of its name.
type handlers map[string]func(*wake.Context, wake.Event) error

func (h handlers) play(s *scene) worker.Outcome { return each(h[s.trigger])(s) }

// convertTo copies a part from /FOLDER/D/NAME to the same place in another folder.
func convertTo(folder string) func(*wake.Context, wake.Event) error {
	return func(c *wake.Context, e wake.Event) error {
		text, err := c.ReadText(e.Path)
		switch {
		case err != nil:
			return err
		case text == "bad":
			return errors.New("it is bad")
		case text == "wrong":
			return c.Reject(e, "it is wrong")
		}
		_, rest, _ := strings.Cut(e.Path[1:], "/")
		return c.WriteFileFrom(path.Join(folder, rest), []byte(text), e.Path)
	}
}

// sumOf collects the files that a glob finds. D in it stands for the name of the marker's folder.
func sumOf(glob string) func(*wake.Context, wake.Event) error {
	return func(c *wake.Context, e wake.Event) error {
		results, err := c.Glob(strings.ReplaceAll(glob, "D", path.Base(path.Dir(e.Path))))
		if err != nil {
			return err
		}
		return collect(c, results...)
	}
}

func (s *stage) deployWith(name string, directives ...string) {
	s.deploy(name, "//wake:"+strings.Join(directives, "\n//wake:")+"\n"+listsEachCall+handle)
}

func (s *stage) send(delivery string, parts ...string) {
	for i, content := range parts {
		s.Write(path.Join("/parts", delivery, string(rune('a'+i))+".p"), content)
	}
	s.Write(path.Join("/parts", delivery, "done"), "sent")
}

func (s *stage) wantBlamed(function, text string) {
	s.T.Helper()
	if got := s.waitFor(function, wait.FailedStage); got.Cause == "" && text != "" || got.Cause != "" && got.Text() != text {
		s.T.Errorf("%s reports %+v, and not %q", function, got, text)
	}
}

func onPipeline(t *testing.T, more handlers, test func(t *testing.T, s *stage)) {
	all := handlers{"convert": convertTo("/out"), "sum": sumOf("/out/D/*")}
	for name, handler := range more {
		all[name] = handler
	}
	onStage(t, all.play, func(t *testing.T, s *stage) {
		s.Do(&fs.SetHistory{Mode: fs.HistoryOn, MinAge: int64(time.Hour)})
		s.deployWith("convert", "on ready /parts/**/*.p", "attempts 1", "concurrency 1")
		s.deployWith("sum", "on ready /parts/*/done", "needs .")
		test(t, s)
	})
}

func TestWaitForFailedPartEnds(t *testing.T) {
	const part = "/parts/d1/b.p"
	for name, tt := range map[string]struct {
		content string
		act     func(s *stage)
		want    string
	}{
		"a failed part is corrected":   {"bad", func(s *stage) { s.Write(part, "2") }, "12"},
		"a failed part is deleted":     {"bad", func(s *stage) { s.remove(part) }, "1"},
		"a dead letter is dropped":     {"bad", func(s *stage) { s.Do(&fs.Requeue{IDs: []fs.InvocationID{2}, Drop: true}) }, "1"},
		"a rejected part is corrected": {"wrong", func(s *stage) { s.Write(part, "2") }, "12"},
		"a rejected part is deleted":   {"wrong", func(s *stage) { s.remove(part) }, "1"},
		"a rejection is dismissed":     {"wrong", func(s *stage) { s.Do(&fs.SetTrigger{Name: "convert", Dismiss: true, File: part}) }, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			onPipeline(t, nil, func(t *testing.T, s *stage) {
				s.send("d1", "1", tt.content)
				s.send("d2", "3")
				s.wantCollected("3") // the other delivery goes on

				s.newLeader()
				s.wantCollected("3")
				blame := map[string]string{"bad": "failed on", "wrong": "rejected"}[tt.content]
				s.wantBlamed("sum", `it waits for convert, which has `+blame+` "`+part+`"`)
				s.wantStats("sum", 1, 0, 0, 1)

				tt.act(s)
				s.wantCollected("3", tt.want)
				s.wantBlamed("sum", "")
			})
		})
	}
}

func TestUnitWaitsOnlyForWorkThatItCouldRead(t *testing.T) {
	fails := func(*wake.Context, wake.Event) error { return errors.New("the partner is gone") }
	for writes, waits := range map[string]bool{"/state/other": false, "/elsewhere": false, "/out/d9": true, "/parts": true} {
		t.Run(writes, func(t *testing.T) {
			onPipeline(t, handlers{"other": fails}, func(t *testing.T, s *stage) {
				s.deployWith("sum", "on ready /parts/*/done", "needs .", "allow read /parts /out", "allow write /all")
				s.deployWith("other", "on ready /parts/*/*.p", "attempts 1", "allow read /parts", "allow write "+writes)
				s.send("d1", "1", "2")
				if waits {
					s.wantCollected()
				} else {
					s.wantCollected("12")
				}
			})
		})
	}
}

func TestNestedUnitsEndFromTheInsideOut(t *testing.T) {
	sample := func(c *wake.Context, e wake.Event) error {
		name := path.Base(path.Dir(e.Path))
		text, err := c.ReadText("/out/run/" + name + "/a.p")
		return errors.Join(err, c.WriteFile("/samples/"+name, []byte(text)))
	}
	onPipeline(t, handlers{"sample": sample, "sum": sumOf("/samples/*"), "twin": sumOf("/samples/*")}, func(t *testing.T, s *stage) {
		s.deployWith("sample", "on ready /parts/*/*/done", "needs .", "concurrency 1")
		s.deployWith("twin", "on ready /parts/*/done", "needs .")
		s.send("run/s1", "1")
		s.send("run/s2", "2")
		s.send("run")
		s.wantCollected("12", "12")
	})
}

// The summary is about to be replaced, but only after the part that reads it.
func TestPartMayReadTheEarlierSummary(t *testing.T) {
	convert := func(c *wake.Context, e wake.Event) error {
		_, _ = c.ReadFile("/summary") // the first delivery has none
		return convertTo("/out")(c, e)
	}
	sum := func(c *wake.Context, e wake.Event) error {
		return errors.Join(sumOf("/out/D/*")(c, e), c.WriteFile("/summary", nil))
	}
	onPipeline(t, handlers{"convert": convert, "sum": sum}, func(t *testing.T, s *stage) {
		s.send("d1", "1", "2")
		s.wantCollected("12")

		for _, first := range []string{"convert", "sum"} {
			for _, name := range []string{"convert", "sum"} {
				s.Do(&fs.SetTrigger{Name: name, Disabled: true})
			}
			must(t, s.d.Refresh(t.Context()))
			s.Write("/parts/d1/done", "again")
			s.Write("/parts/d1/b.p", first) // after the marker, so its event is the later one

			for _, name := range []string{first, "convert", "sum"} {
				s.Do(&fs.SetTrigger{Name: name})
				time.Sleep(10 * time.Second)
			}
		}
		s.wantCollected("12", "1convert", "1sum")
	})
}

func TestReportIsDelayedByOneCall(t *testing.T) {
	onPipeline(t, handlers{"report": sumOf("/out/d1/*")}, func(t *testing.T, s *stage) {
		s.deployWith("report", "on ready /ask/*")
		s.Write("/parts/d1/a.p", "old")
		s.wantCollected()

		s.Write("/parts/d1/slow.txt", "")
		s.Write("/parts/d0/a.p", "ahead in the queue")
		s.Write("/parts/d1/a.p", "new")
		s.Write("/ask/now", "?")
		for range 10 { // the source has an open event at almost any time
			time.Sleep(1500 * time.Millisecond)
			s.Write("/parts/d1/a.p", "new")
		}
		s.wantStats("report", 1, 0, 0, 0)
		s.wantCollected("new")
	})
}

func TestResultsOfBatchDescendFromTheirSources(t *testing.T) {
	polish := func(c *wake.Context, e wake.Event) error {
		if path.Base(path.Dir(e.Path)) == "d1" {
			return errors.New("it is bad")
		}
		return convertTo("/final")(c, e)
	}
	onPipeline(t, handlers{"polish": polish, "sum": sumOf("/final/D/*")}, func(t *testing.T, s *stage) {
		s.deployWith("convert", "on ready /parts/*/*.p", "batch 2 5s")
		s.deployWith("polish", "on ready /out/*/*.p", "attempts 1")
		s.send("d1", "1")
		s.send("d2", "2")
		s.wantCollected("2")
		s.wantBlamed("sum", `it waits for polish, which has failed on "/out/d1/a.p"`)
	})
}

// No call causes the event of a correction, and a further stage follows it.
func TestUnitWaitsForCorrectionInTheMiddle(t *testing.T) {
	for _, content := range []string{"bad", "wrong"} {
		t.Run(content, func(t *testing.T) {
			copies := func(c *wake.Context, e wake.Event) error {
				_, err := c.Copy(e.Path, "/out/d1/"+e.Name)
				return err
			}
			more := handlers{"convert": copies, "check": convertTo("/checked"), "polish": convertTo("/final"), "sum": sumOf("/final/D/*")}
			onPipeline(t, more, func(t *testing.T, s *stage) {
				s.deployWith("check", "on ready /out/*/*.p", "attempts 1")
				s.deployWith("polish", "on ready /checked/*/*.p", "settle 5s")
				s.send("d1", "1", content)
				s.wantCollected()

				s.Write("/out/d1/b.p", "2")
				s.wantCollected("12")
			})
		})
	}
}

// The call finds no result that would make it ask, since the delivery has come again with other
// parts after the call was admitted.
func TestUnitIsCheckedAgainAfterItsCall(t *testing.T) {
	sum := func(c *wake.Context, e wake.Event) error {
		time.Sleep(2 * time.Second)
		return sumOf("/out/D/*")(c, e)
	}
	onPipeline(t, handlers{"sum": sum}, func(t *testing.T, s *stage) {
		s.deployWith("convert", "on ready /parts/*/*.p", "settle 10s")
		s.send("d1")
		time.Sleep(2 * time.Second)
		s.Write("/parts/d1/a.p", "1")
		s.wantCollected("1")
		s.wantStats("sum", 1, 0, 0, 0)
	})
}

func TestPartsOfWaitingMarkerAreNotLate(t *testing.T) {
	onPipeline(t, nil, func(t *testing.T, s *stage) {
		s.send("d1", "1", "2")
		s.wantCollected("12")

		s.send("d1", "3", "bad")
		s.Write("/parts/d1/c.p", "5")
		s.wantCollected("12")
		for _, part := range []string{"/parts/d1/a.p", "/parts/d1/c.p"} {
			if note, err := s.Meta.Note(t.Context(), fs.StrayNote("sum", part)); note != nil || err != nil {
				t.Errorf("%s is late: %v", part, err)
			}
		}
	})
}

func TestResultOfRenamedFileIsBookedOnce(t *testing.T) {
	book := func(c *wake.Context, e wake.Event) error { return collect(c, e.Path) }
	split := func(c *wake.Context, e wake.Event) error {
		text, err := c.ReadText(e.Path)
		return errors.Join(err, c.WriteFile("/out/"+e.Name+"/1", []byte(text+"1")), c.WriteFile("/out/"+e.Name+"/2", []byte(text+"2")))
	}
	index := func(c *wake.Context, _ wake.Event) error {
		list, err := c.ReadDir("/scans")
		return errors.Join(err, c.WriteFile("/out/index", []byte(list[0].Name())))
	}

	onStage(t, handlers{"split": split, "index": index, "book": book}.play, func(t *testing.T, s *stage) {
		s.deployWith("split", "on ready /scans/*")
		s.deployWith("index", "on ready /scans/*")
		s.deployWith("book", "on ready /out/**")
		s.Write("/scans/scan.pdf", "a")
		s.wantCollected("a1", "a2", "scan.pdf")

		s.move("/scans/scan.pdf", "/scans/paid.pdf")
		s.wantCollected("a1", "a2", "scan.pdf", "paid.pdf") // only the index has news
		s.wantStats("split", 2, 0, 0, 0)

		s.Write("/scans/paid.pdf", "b")
		s.wantCollected("a1", "a2", "scan.pdf", "paid.pdf", "b1", "b2", "paid.pdf")
	})
}

func TestUnitReadsNoResultOfAnEarlierDelivery(t *testing.T) {
	unpack := func(c *wake.Context, e wake.Event) error {
		text, err := c.ReadText(e.Path)
		err = errors.Join(err, c.RemoveAll("/parts/d1"))
		for i, content := range strings.Fields(text) {
			err = errors.Join(err, c.WriteFile("/parts/d1/"+string(rune('a'+i))+".p", []byte(content)))
		}
		return errors.Join(err, c.WriteFile("/parts/d1/done", []byte("sent")))
	}

	for name, tt := range map[string]struct {
		second string
		act    func(s *stage)
	}{
		"the part is dismissed": {"3 wrong", func(s *stage) { s.Do(&fs.SetTrigger{Name: "convert", Dismiss: true, File: "/parts/d1/b.p"}) }},
		"the part is deleted":   {"3 wrong", func(s *stage) { s.remove("/parts/d1/b.p") }},
		"the part is left out":  {"3", func(*stage) {}},
		"a bad part is left out": {"3 bad", func(s *stage) {
			s.Write("/zips/d1", "3")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			onPipeline(t, handlers{"unpack": unpack}, func(t *testing.T, s *stage) {
				s.deployWith("unpack", "on ready /zips/*")
				s.Write("/zips/d1", "1 2")
				s.wantCollected("12")

				s.Write("/zips/d1", tt.second)
				s.wantCollected("12")
				tt.act(s)
				s.wantCollected("12")
				s.wantBlamed("sum", `it waits until "/out/d1/b.p" is deleted or replaced, which convert made from a part that the delivery no longer has`)

				s.remove("/out/d1/b.p")
				s.wantCollected("12", "3")
				if lost := s.Stats("convert").Lost; lost != 0 {
					t.Errorf("%d files count as lost", lost)
				}
			})
		})
	}
}

func TestQuietFolderWaitsForItsSources(t *testing.T) {
	convert := func(c *wake.Context, e wake.Event) error {
		if e.Name == "b.p" && !c.Exists("/mended") {
			return errors.New("it is bad")
		}
		return c.WriteFile("/out/text-of-d1/"+e.Name, []byte(e.Name[:1]))
	}
	onPipeline(t, handlers{"convert": convert, "sum": sumOf("/out/*/*")}, func(t *testing.T, s *stage) {
		s.deployWith("sum", "on ready /out/*/", "settle 1s")
		s.send("d1", "1", "2", "3")
		s.wantCollected()

		s.Write("/mended", "")
		s.Do(&fs.Requeue{IDs: []fs.InvocationID{2}})
		s.wantCollected("abc")
	})
}

func TestPassWaitsForItsOwnFile(t *testing.T) {
	export := func(c *wake.Context, e wake.Event) error { return collect(c, e.Path) }
	onPipeline(t, handlers{"export": export}, func(t *testing.T, s *stage) {
		s.deployWith("convert", "on ready /parts/*/*.p", "settle 5s")
		s.deployWith("export", "on ready /elsewhere/*")
		s.Write("/parts/d1/a.p", "old")
		s.wantCollected()

		s.Write("/parts/d1/a.p", "new")
		s.runOver("export", "/out/d1/*")
		s.wantCollected("new")
	})
}

func TestEventBehindBlockedStepHasItsReason(t *testing.T) {
	report := func(c *wake.Context, _ wake.Event) error {
		if !c.Resumed() {
			return c.Again()
		}
		return collect(c, "/out/d1/a.p")
	}
	onPipeline(t, handlers{"report": report}, func(t *testing.T, s *stage) {
		s.deployWith("report", "on ready /ask/*", "order trigger")
		s.Write("/parts/d1/a.p", "old")
		s.wantCollected()
		s.Write("/parts/d1/a.p", "bad")
		s.Write("/ask/first", "?")
		s.wantCollected()
		s.Write("/ask/second", "?")
		s.wantCollected()

		asked, err := s.Meta.Waiting(t.Context(), "report", 0, 10, false)
		must(t, err)
		for i := range asked {
			if why := s.d.WaitsOf(&asked[i])[0]; why.Cause != wait.FailedStage || len(asked) != 2 || asked[0].Event.Step != 1 {
				t.Errorf("of %+v, one waits for %+v", asked, why)
			}
		}
		s.Write("/parts/d1/a.p", "new")
		s.wantCollected("new", "new")
	})
}

func TestPassOfFormerLeaderGoesOn(t *testing.T) {
	onStage(t, takesASecond, func(t *testing.T, s *stage) {
		s.oldFiles("/f", 3)
		s.deploy("f", "//wake:on ready /f/**\n"+handle)
		time.Sleep(time.Minute + refreshEvery/2) // the leader looks only when the pass has begun

		present := s.d
		s.mu.Lock()
		s.d = NewDispatcher(present.o) // it does not run
		s.mu.Unlock()
		must(t, s.d.Refresh(t.Context()))
		s.runOver("f", "/f/**")

		time.Sleep(time.Minute)
		if left, err := present.Passes(t.Context(), "f"); len(left) > 0 || err != nil {
			t.Errorf("the pass has not ended: %+v, %v", left, err)
		}
	})
}

// sortInto writes the result of a file to the folder below /out that its content names first.
func sortInto(c *wake.Context, e wake.Event) error {
	text, err := c.ReadText(e.Path)
	folder, content, _ := strings.Cut(text, " ")
	if err != nil || content == "bad" {
		return errors.Join(err, errors.New("it is bad"))
	}
	for i, word := range strings.Fields(content) {
		err = errors.Join(err, c.WriteFile(fmt.Sprintf("/out/%s/%s.%d", folder, e.Name, i), []byte(word)))
	}
	return err
}

func TestQuietFolderFindsItsSourcesByOrigins(t *testing.T) {
	for name, tt := range map[string]struct {
		files       [][2]string // the first is bad
		early, late []string
	}{
		"a folder for each delivery": {
			[][2]string{{"may/b", "x bad"}, {"may/a", "x 1"}, {"june/a", "y 3"}}, []string{"3"}, []string{"3", "12"},
		},
		"subfolders": {
			[][2]string{{"may/t/b", "x/t bad"}, {"may/s/a", "x/s 1"}, {"june/s/a", "y/s 3"}}, []string{"3"}, []string{"3", "12"},
		},
		"one inbox for all": {
			[][2]string{{"b", "x bad"}, {"a", "x 1"}, {"c", "y 3"}}, nil, []string{"3", "12"},
		},
		"an inbox of archives": {
			[][2]string{{"x.zip", "x bad"}, {"y.zip", "y 3 4"}}, []string{"34"}, []string{"34", "2"},
		},
		"several results for each file of an inbox": {
			[][2]string{{"b", "x bad"}, {"a", "x 3 4"}}, nil, []string{"342"},
		},
		"subfolders that are flattened": {
			[][2]string{{"may/t/b", "x bad"}, {"may/s/a", "x 1"}, {"june/s/a", "y 3"}}, []string{"3"}, []string{"3", "12"},
		},
		"deliveries in the folder of a year": {
			[][2]string{{"2027/x/b", "x bad"}, {"2027/x/a", "x 1"}, {"2027/y/a", "y 3"}}, []string{"3"}, []string{"3", "12"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			sum := func(c *wake.Context, e wake.Event) error { return collectFolder(c, e.Path) }
			onPipeline(t, handlers{"convert": sortInto, "sum": sum}, func(t *testing.T, s *stage) {
				s.deployWith("convert", "on ready /scans/**", "attempts 1")
				s.deployWith("sum", "on ready /out/*/", "settle 5s")
				for _, file := range tt.files {
					s.Write("/scans/"+file[0], file[1])
				}
				s.wantCollected(tt.early...)

				bad := tt.files[0]
				s.Write("/scans/"+bad[0], strings.Replace(bad[1], "bad", "2", 1))
				s.wantCollected(tt.late...)
			})
		})
	}
}

func TestBusyInboxDelaysQuietFolderOnlyOnce(t *testing.T) {
	sum := func(c *wake.Context, e wake.Event) error { return collectFolder(c, e.Path) }
	onPipeline(t, handlers{"convert": sortInto, "sum": sum}, func(t *testing.T, s *stage) {
		s.deployWith("convert", "on ready /scans/*", "settle 5s")
		s.deployWith("sum", "on ready /out/x/", "settle 2s")
		s.Write("/scans/a", "x 1")
		time.Sleep(4 * time.Second)
		s.Write("/scans/b", "x 2")
		for i := range 30 { // the inbox has an open event at any time
			s.Write(fmt.Sprint("/scans/other", i), "y 0")
			time.Sleep(time.Second)
		}
		s.wantStats("sum", 1, 0, 0, 0)
		s.wantCollected("12")
	})
}

func TestOuterUnitWaitsForIncompleteInnerUnit(t *testing.T) {
	const folder = "/parts/run/s2"
	sample := func(c *wake.Context, e wake.Event) error {
		text, err := c.ReadText(path.Dir(e.Path) + "/a.p")
		return errors.Join(err, c.WriteFile("/samples/"+path.Base(path.Dir(e.Path)), []byte(text)))
	}
	complete := func(s *stage) { s.Write(folder+"/sample", "") }
	dismiss := func(p string) func(*stage) {
		return func(s *stage) { s.Do(&fs.SetTrigger{Name: "sample", Dismiss: true, File: p}) }
	}

	for name, tt := range map[string]struct {
		glob, needs, blamed string
		act                 func(s *stage)
		want                string
	}{
		"the marker comes":        {"/parts/*/*/sample", ".", folder, complete, "12"},
		"at any depth":            {"/parts/**/sample", ".", folder, complete, "12"},
		"the folder is dismissed": {"/parts/*/*/sample", ".", folder, dismiss(folder), "1"},
		"the files are deleted":   {"/parts/*/*/sample", ".", folder, func(s *stage) { s.remove(folder + "/a.p") }, "1"},
		"the head of a pair comes": {
			"/parts/*/*/*.head", "{stem}.p", folder + "/a.p", func(s *stage) { s.Write(folder+"/a.head", "") }, "12",
		},
		"a lone mate is dismissed": {"/parts/*/*/*.head", "{stem}.p", folder + "/a.p", dismiss(folder + "/a.p"), "1"},
	} {
		t.Run(name, func(t *testing.T) {
			onPipeline(t, handlers{"sample": sample, "sum": sumOf("/samples/*")}, func(t *testing.T, s *stage) {
				s.deployWith("sample", "on ready "+tt.glob, "needs "+tt.needs)
				for _, file := range [][2]string{{"s1/a.p", "1"}, {"s1/sample"}, {"s1/a.head"}, {"s2/a.p", "2"}, {"done"}} {
					s.Write("/parts/run/"+file[0], file[1])
				}
				s.wantCollected()
				s.wantBlamed("sum", `it waits for sample, which lacks the marker or mate for "`+tt.blamed+`"`)

				tt.act(s)
				s.wantCollected(tt.want)
			})
		})
	}

	t.Run("the run comes again", func(t *testing.T) {
		onPipeline(t, handlers{"sample": sample, "sum": sumOf("/samples/*")}, func(t *testing.T, s *stage) {
			s.deployWith("sample", "on ready /parts/*/*/sample", "needs .")
			s.Write(folder+"/a.p", "1")
			complete(s)
			s.send("run")
			s.wantCollected("1")

			s.Write(folder+"/a.p", "2")
			s.send("run")
			s.wantCollected("1")
			complete(s)
			s.wantCollected("1", "2")
		})
	})
}

// countResults lists the results of a marker's parts, and opens none.
func countResults(c *wake.Context, e wake.Event) error {
	results, err := c.ReadDir("/out/" + path.Base(path.Dir(e.Path)))
	all, _ := c.ReadText("/all")
	return errors.Join(err, c.WriteFile("/all", fmt.Append(nil, all, len(results), " ")))
}

func TestUnitListsNoResultOfAnEarlierDelivery(t *testing.T) {
	for name, resend := range map[string]func(s *stage){
		"a bad part is deleted": func(s *stage) {
			s.send("d1", "3", "wrong")
			s.wantCollected("2")
			s.remove("/parts/d1/b.p")
		},
		"the folder is replaced": func(s *stage) {
			for _, name := range []string{"/a.p", "/b.p", "/done", ""} {
				s.remove("/parts/d1" + name)
			}
			s.send("d1", "3")
		},
	} {
		t.Run(name, func(t *testing.T) {
			onPipeline(t, handlers{"sum": countResults}, func(t *testing.T, s *stage) {
				s.send("d1", "1", "2")
				s.wantCollected("2")

				resend(s)
				s.wantCollected("2")
				s.wantBlamed("sum", `it waits until "/out/d1/b.p" is deleted or replaced, which convert made from a part that the delivery no longer has`)
				s.remove("/out/d1/b.p")
				s.wantCollected("2", "1")
			})
		})
	}
}

// The obstacle is the folder of the call's own event.
func TestQuietFolderNamesAnOutdatedResult(t *testing.T) {
	calls := 0
	sum := func(c *wake.Context, e wake.Event) error {
		calls++
		return collectFolder(c, e.Path)
	}
	onPipeline(t, handlers{"sum": sum}, func(t *testing.T, s *stage) {
		s.deployWith("sum", "on ready /out/*/", "settle 5s")
		s.send("d1", "1", "2")
		s.wantCollected("12")
		s.send("d1", "3", "bad")
		s.wantCollected("12")

		s.remove("/parts/d1/b.p")
		s.wantCollected("12")
		s.wantBlamed("sum", `it waits until "/out/d1/b.p" is deleted or replaced, which convert made from a part that the delivery no longer has`)
		s.remove("/out/d1/b.p")
		s.wantCollected("12", "3")
		if calls != 3 {
			t.Errorf("sum has had %d calls", calls)
		}
	})
}

func TestDeletedSourceIsLeftOutOrCleanedUp(t *testing.T) {
	const a, b, c, marker = "/parts/d1/a.p", "/parts/d1/b.p", "/parts/d1/c.p", "/parts/d1/done"
	moves := func(c *wake.Context, e wake.Event) error {
		return errors.Join(convertTo("/out")(c, e), c.Remove(e.Path))
	}
	results := func(c *wake.Context, _ wake.Event) error { return collectFolder(c, "/out/d1") }
	tidy := func(c *wake.Context, e wake.Event) error { return c.Remove("/parts/d1/" + e.Name) }
	rules := map[string][]string{
		"marker":  {"on ready /parts/*/done", "needs ."},
		"results": {"on ready /out/*/", "settle 5s"},
		"sources": {"on ready /parts/*/", "settle 5s"},
	}
	folders := map[string]string{"marker": "/parts/d1", "results": "/out/d1", "sources": "/parts/d1"}
	send := func(s *stage, parts ...string) { s.send("d1", parts...); time.Sleep(time.Minute) }

	for name, tt := range map[string]struct {
		units    string
		moves    bool // the call removes its source
		act      func(s *stage)
		earlier  []string
		waits    bool // for the result of b
		want     string
		accepted string // what a dismissal gives instead
	}{
		"the folder is sent again": {
			units: "marker results sources", earlier: []string{"12"}, waits: true, want: "3",
			act: func(s *stage) { send(s, "1", "2"); s.remove(a, b, marker, "/parts/d1"); send(s, "3") },
		},
		"the folder is sent again after a failure": {
			units: "marker results sources", waits: true, want: "3",
			act: func(s *stage) { send(s, "bad", "2"); s.remove(a, b, marker, "/parts/d1"); send(s, "3") },
		},
		"a part is left out": {
			units: "marker results sources", earlier: []string{"12"}, waits: true, want: "3",
			act: func(s *stage) { send(s, "1", "2"); s.remove(b); send(s, "3") },
		},
		"the folder is emptied first": {
			units: "marker results sources", earlier: []string{"12"}, waits: true, want: "3",
			act: func(s *stage) { send(s, "1", "2"); s.remove(a, b, marker); send(s, "3") },
		},
		"only the marker is new": {
			units: "marker", earlier: []string{"12"}, waits: true, want: "1",
			act: func(s *stage) { send(s, "1", "2"); s.remove(b); send(s) },
		},
		"a part is deleted before the marker": {
			units: "marker", waits: true, want: "1", accepted: "12",
			act: func(s *stage) { s.Write(b, "2"); time.Sleep(time.Minute); s.remove(b); send(s, "1") },
		},
		"a part is deleted before the folder is quiet": {
			units: "sources results", waits: true, want: "1", accepted: "12",
			act: func(s *stage) { s.Write(b, "2"); time.Sleep(3 * time.Second); s.remove(b); s.Write(a, "1") },
		},
		"a part is renamed": {
			units: "results", earlier: []string{"12"}, waits: true, want: "12",
			act: func(s *stage) { send(s, "1", "2"); s.move(b, c) },
		},
		"the calls clean up, and the folder is sent again": {
			units: "marker results", moves: true, earlier: []string{"12"}, waits: true, want: "3",
			act: func(s *stage) { send(s, "1", "2"); s.remove(marker, "/parts/d1"); send(s, "3") },
		},
		"another function cleans up": {
			units: "marker", want: "12",
			act: func(s *stage) { s.deployWith("tidy", "on ready /out/*/*"); send(s, "1", "2") },
		},
		"a part is deleted in the second delivery": {
			units: "marker", earlier: []string{"12"}, waits: true, want: "3", accepted: "34",
			act: func(s *stage) { send(s, "1", "2"); s.Write(b, "4"); time.Sleep(time.Minute); s.remove(b); send(s, "3") },
		},
		"the sender cleans up in a pause": {
			units: "results", earlier: []string{"12"}, want: "123",
			act: func(s *stage) { send(s, "1", "2"); s.remove(a, b); s.Write(c, "3") },
		},
		"the calls clean up, and a further part comes": {
			units: "results", moves: true, earlier: []string{"12"}, want: "123",
			act: func(s *stage) { send(s, "1", "2"); s.Write(c, "3") },
		},
		"the calls clean up, and fewer parts follow a held delivery": {
			units: "marker results sources", moves: true, waits: true, want: "34",
			act: func(s *stage) { send(s, "1", "2", "bad"); s.Write(a, "3"); s.Write(c, "4"); send(s) },
		},
		"the calls clean up, and fewer parts come": {
			units: "marker results sources", moves: true, earlier: []string{"12"}, waits: true, want: "3", accepted: "32",
			act: func(s *stage) { send(s, "1", "2"); send(s, "3") },
		},
		"the calls clean up, and fewer parts follow a failure": {
			units: "marker", moves: true, waits: true, want: "3", accepted: "32",
			act: func(s *stage) { send(s, "bad", "2"); send(s, "3") },
		},
		"the calls clean up, and the sender removes the marker first": {
			units: "marker", moves: true, waits: true, want: "3",
			act: func(s *stage) { send(s, "bad", "2"); s.remove(marker); send(s, "3") },
		},
		"the calls clean up, and the marker is written twice": {
			units: "marker", moves: true, earlier: []string{"12"}, want: "12",
			act: func(s *stage) { send(s, "1", "2"); s.Write(marker, "again") },
		},
		"the calls clean up, and all parts come": {
			units: "marker results sources", moves: true, earlier: []string{"12"}, want: "34",
			act: func(s *stage) { send(s, "1", "2"); send(s, "3", "4") },
		},
		"the calls clean up, and a failed part is corrected": {
			units: "marker results", moves: true, want: "12",
			act: func(s *stage) { send(s, "bad", "2"); s.Write(a, "1") },
		},
		"a pass follows a cleanup": {
			units: "results", earlier: []string{"12"}, want: "12",
			act: func(s *stage) { send(s, "1", "2"); s.remove(b); s.runOver("convert", "/parts/d1/*.p") },
		},
	} {
		for unit := range strings.FieldsSeq(tt.units) {
			t.Run(name+"/"+unit, func(t *testing.T) {
				more := handlers{"sum": results, "tidy": tidy}
				if tt.moves {
					more["convert"] = moves
				}
				onPipeline(t, more, func(t *testing.T, s *stage) {
					s.deployWith("sum", rules[unit]...)
					tt.act(s)
					if tt.waits {
						s.wantCollected(tt.earlier...)
						s.wantBlamed("sum", `it waits until "/out/d1/b.p" is deleted or replaced, which convert made from a part that the delivery no longer has`)
						s.remove("/out/d1/b.p")
					}
					s.wantCollected(append(slices.Clip(tt.earlier), tt.want)...)
				})
				if tt.accepted == "" {
					return
				}

				onPipeline(t, more, func(t *testing.T, s *stage) {
					s.deployWith("sum", rules[unit]...)
					tt.act(s)
					s.wantCollected(tt.earlier...)
					s.Do(&fs.SetTrigger{Name: "sum", Dismiss: true, File: folders[unit]})
					s.wantCollected(append(slices.Clip(tt.earlier), tt.accepted)...)

					send(s, "5") // the dismissal was for one call
					s.wantCollected(append(slices.Clip(tt.earlier), tt.accepted)...)
				})
			})
		}
	}
}
