package e2e

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// booking appends the texts of its file, and of the further files, to /book.
func booking(directives, further string) string {
	return handler(directives, `w, err := c.Append("/book")
		if err != nil {
			return err
		}
		for _, name := range []string{e.Path, `+further+`} {
			text, err := c.ReadText(name)
			if err != nil {
				return err
			}
			w.WriteString(text + " ")
		}
		return w.Close()`)
}

func TestInvoiceIsBookedOnce(t *testing.T) {
	n := startNode(t)
	n.deploy("book", booking("//wake:on ready /in/**", ""))
	n.deploy("copy", handler("//wake:on ready /in/**", `_, err := c.Copy(e.Path, "/out/"+e.Name); return err`))
	n.write("in/new/scan", "17")
	n.ok("function", "wait")

	n.must(os.Rename(n.path("in/new/scan"), n.path("in/new/paid")))
	n.must(os.Rename(n.path("in/new"), n.path("in/2026")))
	n.expect("out/paid", "17") // a converter runs again
	n.exits(exitOK, "wait --file /in/2026/paid")
	n.exits(exitOK, "why /in/2026/paid", "arrived again unchanged, and was skipped", "run book --now /in/2026/paid")
	n.expect("book", "17 ")

	// Both names wait before either has a record.
	n.ok("function", "disable", "book")
	n.write("in/a", "18")
	n.must(os.Link(n.path("in/a"), n.path("in/b")))
	n.ok("function", "enable", "book")
	n.ok("function", "wait")
	n.expect("book", "17 18 ")

	n.exits(exitOK, "run book --now /in/2026/paid")
	n.ok("function", "wait")
	n.expect("book", "17 18 17 ")
	n.exits(exitOK, "files book --check")
}

// The first call only creates the table. With a program, that may look like a conversion.
func TestCallThatAddsUpIsRefusedForAHandledFile(t *testing.T) {
	n := startNode(t, "--allow-run", "true")
	n.deploy("book", handler("//wake:on ready /in/*\n//wake:allow run true", `return c.WriteFile("/book", []byte("17 "))`))
	n.write("in/a", "17")
	n.ok("function", "wait")
	n.deploy("book", booking("//wake:on ready /in/*", ""))

	n.must(os.Rename(n.path("in/a"), n.path("in/b")))
	n.exits(exitOK, "wait --file /in/b")
	n.exits(exitOK, "why /in/b", "was skipped")
	n.expect("book", "17 ")
	n.eventually("the log has the reason", func() error {
		if log := n.exits(exitOK, "logs book"); !strings.Contains(log, "has handled this content") {
			return errors.New(log)
		}
		return nil
	})
}

func TestFileThatIsRenamedWhileItIsSent(t *testing.T) {
	sent, answer := make(chan string, 10), make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		sent <- r.URL.Path
		<-answer
	}))
	defer server.Close()
	defer close(answer)

	n := startNode(t, "--allow-http", server.URL+"/")
	n.deploy("send", handler("//wake:on ready /in/**\n//wake:allow http "+server.URL+"/", `data, err := c.ReadFile(e.Path)
		if err != nil {
			return err
		}
		if _, err := c.HTTP(wake.Request{Method: "POST", URL: "`+server.URL+`/" + e.Name, Body: data}); err != nil {
			return err
		}
		return c.WriteFile("/receipts/"+e.Name, nil)`))

	for name, move := range map[string][2]string{"a": {"in/a/a", "in/a/paid"}, "b": {"in/b", "in/paid"}} {
		n.write("in/"+name+"/"+name, "17")
		if got := <-sent; got != "/"+name {
			t.Fatalf("the server got %s before %s", got, name)
		}
		n.must(os.Rename(n.path(move[0]), n.path(move[1])))
		answer <- struct{}{}
		n.expect("receipts/"+name, "")
	}
	n.exits(exitOK, "wait --timeout 1m")
	n.exits(exitOK, "files send", "2 done")
	if len(sent) > 0 {
		t.Errorf("%s was sent again", <-sent)
	}
}

func TestBatchBooksTwoNamesOfAFileOnce(t *testing.T) {
	// The batch is split at the second name. Only order trigger keeps the rest from running first.
	for order, books := range map[string][]string{"trigger": {"a c "}, "file": {"a c ", "c a "}} {
		t.Run(order, func(t *testing.T) {
			if got := bookLinkedFilesInBatch(t, order); !slices.Contains(books, got) {
				t.Errorf("the book has %q, want one of %q", got, books)
			}
		})
	}
}

// bookLinkedFilesInBatch returns the book after a, its second name b, and c have waited together.
func bookLinkedFilesInBatch(t *testing.T, order string) string {
	n := startNode(t)
	n.deploy("book", `//wake:on ready /in/*
//wake:batch 10 10ms
//wake:order `+order+`
package main

import "github.com/wakefs/wakefs/triggers/wake"

func HandleBatch(c *wake.Context, events []wake.Event) error {
	w, err := c.Append("/book")
	if err != nil {
		return err
	}
	for _, e := range events {
		w.WriteString(e.Name + " ")
	}
	return w.Close()
}
`)
	n.ok("function", "disable", "book")
	n.write("in/a", "17")
	n.must(os.Link(n.path("in/a"), n.path("in/b")))
	n.write("in/c", "18")
	n.ok("function", "enable", "book")
	n.ok("function", "wait")

	book, err := os.ReadFile(n.path("book"))
	n.must(err)
	return string(book)
}

func TestPairIsNotMixed(t *testing.T) {
	n := startNode(t)
	n.deploy("book", booking("//wake:on ready /in/*.csv\n//wake:needs {name}.xml", `e.Path + ".xml"`))
	awaitsItsOtherPart := func(other string) {
		t.Helper()
		n.eventually("the event waits for "+other, func() error {
			if said := n.exits(exitOK, "why /in/a.csv"); !strings.Contains(said, `until "`+other+`" is sent again`) {
				return errors.New(said)
			}
			return nil
		})
	}
	n.write("in/a.csv", "mon")
	n.write("in/a.csv.xml", "MON")
	n.ok("function", "wait")

	n.write("in/a.csv", "tue")
	awaitsItsOtherPart("/in/a.csv.xml")
	n.write("in/a.csv.xml", "TUE")
	n.ok("function", "wait")
	n.expect("book", "mon MON tue TUE ")

	n.write("in/a.csv.xml", "CORRECTED")
	awaitsItsOtherPart("/in/a.csv")
	n.exits(exitOK, "why /in/a.csv", "run book --now /in/a.csv")
	n.exits(exitOK, "run book --now /in/a.csv")
	n.exits(exitOK, "wait --file /in/a.csv --timeout 1m")
	n.expect("book", "mon MON tue TUE tue CORRECTED ")
	n.exits(exitOK, "files book --check")
}

func TestConverterBeforeALedger(t *testing.T) {
	n := startNode(t)
	n.deploy("book", booking("//wake:on ready /joined/*", ""))
	n.deploy("join", handler("//wake:on ready /in/*.csv\n//wake:needs {name}.xml", `head, _ := c.ReadText(e.Path)
		mate, _ := c.ReadText(e.Path + ".xml")
		return c.WriteFile("/joined/"+e.Name, []byte(head+"+"+mate))`))
	send := func(day string) {
		n.write("in/a.csv", day)
		n.write("in/a.csv.xml", day)
	}
	send("mon")
	n.ok("function", "wait")

	n.write("in/a.csv", "tue")
	n.eventually("the event waits for its mate", func() error {
		if said := n.exits(exitOK, "why /in/a.csv"); !strings.Contains(said, "is sent again") {
			return errors.New(said)
		}
		return nil
	})
	n.write("in/a.csv.xml", "tue")
	n.ok("function", "wait")
	n.exits(exitOK, "files join --check")

	n.ok("function", "disable", "join")
	send("wed")
	send("thu")
	n.ok("function", "enable", "join")
	n.awaitFunctions(true)
	n.expect("book", "mon+mon tue+tue thu+thu ")
	n.exits(exitAttention, "files join --check", "overwritten before its call")
}

func TestPairIsNotMixedWhileItsResultWaits(t *testing.T) {
	n := startNode(t)
	n.deploy("book", booking("//wake:on ready /joined/*", ""))
	n.deploy("join", handler("//wake:on ready /in/*.csv\n//wake:needs {name}.xml", `head, _ := c.ReadText(e.Path)
		mate, _ := c.ReadText(e.Path + ".xml")
		return c.WriteFile("/joined/"+e.Name, []byte(head+"+"+mate))`))
	awaitReason := func(reason string) {
		t.Helper()
		n.eventually("the event waits", func() error {
			if said := n.ok("function", "waiting", "join"); !strings.Contains(said, reason) {
				return errors.New(said)
			}
			return nil
		})
	}
	n.ok("function", "disable", "book")
	n.write("in/a.csv", "mon")
	n.write("in/a.csv.xml", "mon")
	n.exits(exitOK, "wait join --file /in/a.csv --timeout 1m")

	n.write("in/a.csv", "tue")
	awaitReason("book")
	n.ok("function", "enable", "book")
	awaitReason("is sent again")
	n.write("in/a.csv.xml", "tue")
	n.ok("function", "wait")
	n.expect("book", "mon+mon tue+tue ")
}

func TestMoveOverS3IsAMove(t *testing.T) {
	n := startNode(t, "--s3", "127.0.0.1:0")
	n.deploy("book", booking("//wake:on ready /inbox/*", ""))
	c := n.s3Client("test", "--all-buckets")
	copyTo := func(from, to string) { wantS3(t, c, 200, "PUT", to, "", "X-Amz-Copy-Source", from) }
	awaitsItsOriginal := func(file string) {
		t.Helper()
		n.eventually("the copy waits", func() error {
			if said := n.exits(exitOK, "why "+file); !strings.Contains(said, "until the original of") {
				return errors.New(said)
			}
			return nil
		})
	}
	wantS3(t, c, 200, "PUT", "inbox", "")
	wantS3(t, c, 200, "PUT", "archive", "")
	wantS3(t, c, 200, "PUT", "inbox/scan", "invoice")
	n.ok("function", "wait")

	copyTo("inbox/scan", "inbox/17")
	awaitsItsOriginal("/inbox/17")
	wantS3(t, c, 204, "DELETE", "inbox/scan", "")
	n.exits(exitOK, "wait --file /inbox/17 --timeout 1m")
	n.expect("book", "invoice ")

	copyTo("inbox/17", "inbox/18")
	awaitsItsOriginal("/inbox/18")
	n.exits(exitOK, "run book --now /inbox/18")
	n.exits(exitOK, "wait --file /inbox/18 --timeout 1m")
	n.expect("book", "invoice invoice ")
	n.exits(exitOK, "files book --check")

	n.ok("function", "disable", "book")
	wantS3(t, c, 200, "PUT", "inbox/orders", "monday")
	copyTo("inbox/orders", "archive/orders")
	wantS3(t, c, 204, "DELETE", "inbox/orders", "")
	n.ok("function", "enable", "book")
	n.awaitFunctions(true)
	n.exits(exitAttention, "files book --check", "moved away before its call, to /archive/orders")
	n.says(exitOK, []string{"fsck"}, "clean")
}

func TestLostVersionNeedsAPerson(t *testing.T) {
	n := startNode(t)
	n.deploy("book", booking("//wake:on ready /in/*", ""))
	n.deploy("copy", handler("//wake:on ready /in/*", `_, err := c.Copy(e.Path, "/out/"+e.Name); return err`))
	n.write("days/monday", "monday")
	n.write("days/tuesday", "tuesday")
	n.ok("function", "disable", "book")
	n.ok("function", "disable", "copy")
	shell := func(script string) {
		t.Helper()
		if out, err := n.shellAs(uint32(os.Geteuid()), script); err != nil {
			t.Fatal(out, err)
		}
	}
	shell(`mkdir in && cp days/monday in/orders && cp days/tuesday in/orders &&
		printf moved >in/moved && mv in/moved days/ &&
		printf l >in/log && printf og >>in/log && printf saved >in/s.part && mv in/s.part in/s`)
	n.ok("function", "enable", "book")
	n.ok("function", "enable", "copy")
	n.awaitFunctions(true)

	n.exits(exitOK, "files copy --check")
	n.says(exitAttention, []string{"status", "--check"}, "book has missed 2 files")
	n.exits(exitOK, "why /in/orders", "book  failed", "overwritten before its call", "book  done")
	n.exits(exitAttention, "wait book --file /in/moved", "moved away before its call, to /days/moved")
	n.exits(exitOK, "retry book", "0 queued", "is left out")
	listed := n.exits(exitAttention, "files book --check", "failed    /in/orders", "failed    /days/moved")

	kept := regexp.MustCompile(`the trash has it as /(\S+)`).FindStringSubmatch(listed)
	if kept == nil {
		t.Fatalf("the list does not say where the version is:\n%s", listed)
	}
	shell("cp '" + kept[1] + "' in/orders-2 && mv days/moved in/")
	n.ok("function", "wait")
	n.exits(exitOK, "dismiss book /in/orders", "dismissed each version of /in/orders")
	n.exits(exitOK, "files book --check")
	shell(`test "$(tr ' ' '\n' <book | sort | xargs)" = 'log monday moved saved tuesday'`)
	n.says(exitOK, []string{"fsck"}, "clean")
}
