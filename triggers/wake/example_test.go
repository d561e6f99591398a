package wake_test

import (
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// contextOn returns the Context that a handler would get, on files in memory. A test of a script
// uses waketest.New instead.
func contextOn(host *waketest.Host) *wake.Context {
	return wake.NewContext(host, wake.Invocation{Attempt: 1, Key: waketest.Key, Budget: waketest.Budget})
}

// contextWith is contextOn for a map from paths to contents.
func contextWith(files map[string]string) *wake.Context {
	return contextOn(waketest.NewHost(files, nil))
}

// must stands for a handler's "if err != nil { return err }".
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// A handler that lists a directory does so for every event. With a directive such as
// //wake:batch 1000 1s, it does so once for many files.
func Example_batch() {
	handleBatch := func(c *wake.Context, _ []wake.Event) error {
		files, err := c.ReadDir("/intake")
		if err != nil {
			return err
		}
		var list strings.Builder
		for _, f := range files {
			fmt.Fprintf(&list, "%q,%d\n", f.Name(), f.Size())
		}
		return c.WriteFile("/intake.csv", []byte(list.String()))
	}

	c := contextWith(map[string]string{"/intake/a.dat": "1", "/intake/b.dat": "22"})
	must(handleBatch(c, []wake.Event{{Path: "/intake/a.dat"}, {Path: "/intake/b.dat"}}))
	list, err := c.ReadText("/intake.csv")
	must(err)
	fmt.Print(list)
	// Output:
	// "a.dat",1
	// "b.dat",2
}

// This handler compresses a file of any size in little memory. It never overwrites an archive: if a
// name repeats, the new archive gets a number.
func ExampleContext_CreateFrom() {
	handle := func(c *wake.Context, e wake.Event) error {
		if e.Size == 0 || !c.Exists(e.Path) {
			return nil // not written yet, or gone
		}
		in, err := c.Open(e.Path)
		if err != nil {
			return err
		}
		defer in.Close()
		archive := e.Path + ".gz"
		for n := 2; ; n++ {
			_, err := c.Lstat(archive)
			if errors.Is(err, fs.ErrNotExist) {
				break
			}
			if err != nil {
				return err
			}
			archive = fmt.Sprintf("%s.%d.gz", e.Path, n)
		}
		out, err := c.CreateFrom(archive, e.Path)
		if err != nil {
			return err
		}
		z := gzip.NewWriter(out)
		_, err = io.Copy(z, in)
		return errors.Join(err, z.Close(), out.Close(), c.Remove(e.Path))
	}

	c := contextWith(map[string]string{"/archive/log": "today", "/archive/log.gz": "earlier"})
	must(handle(c, wake.Event{Path: "/archive/log", Size: 5}))
	fmt.Println(c.Glob("/archive/*"))
	fmt.Println(c.ReadText("/archive/log.2.gz")) // it decompresses
	// Output:
	// [/archive/log.2.gz /archive/log.gz] <nil>
	// today <nil>
}

// The result of a private file is private only if the handler names its source.
func ExampleContext_WriteFileFrom() {
	c := contextWith(map[string]string{"/inbox/salary.txt": "1000"})
	must(c.Chmod("/inbox/salary.txt", 0o600))

	must(c.WriteFileFrom("/outbox/with-source", []byte("1000"), "/inbox/salary.txt"))
	must(c.WriteFile("/outbox/without", []byte("1000")))

	results, err := c.ReadDir("/outbox")
	must(err)
	for _, r := range results {
		fmt.Println(r.Mode(), r.Name())
	}
	// Output:
	// -rw------- with-source
	// -rw-r--r-- without
}

// A table with a malformed line still yields its other rows. A handler that wants to keep them logs
// the error and returns nil.
func ExampleContext_EachCSV() {
	c := contextWith(map[string]string{"/people.csv": "name;age\nAda;36\nGrace;85\nEds"})

	err := c.EachCSV("/people.csv", func(row map[string]string) error {
		fmt.Println(row["name"], "is", row["age"])
		return nil
	})
	fmt.Println("malformed:", errors.Is(err, wake.ErrFormat))
	// Output:
	// Ada is 36
	// Grace is 85
	// malformed: true
}

// EachJSON rounds numbers of more than 15 digits. For such IDs, decode each line into a type with
// an int64 field.
func ExampleContext_EachLine() {
	c := contextWith(map[string]string{"/orders.jsonl": `{"id":9007199254740993,"price":2.5}` + "\n"})

	must(c.EachLine("/orders.jsonl", func(line string) error {
		var order struct {
			ID    int64   `json:"id"`
			Price float64 `json:"price"`
		}
		if err := json.Unmarshal([]byte(line), &order); err != nil {
			return err
		}
		fmt.Println("order", order.ID, "for", order.Price)
		return nil
	}))
	// Output: order 9007199254740993 for 2.5
}

func ExampleContext_EachLogLine() {
	c := contextWith(map[string]string{
		"/app.log": "2026-01-31T12:00:00+02:00 INFO started\n2026-01-31T12:05:00+02:00 FATAL no disk\n",
	})

	must(c.EachLogLine("/app.log", func(line wake.LogLine) error {
		fmt.Println(line.Time.Format(time.RFC3339), line.Level)
		return nil
	}))
	// Output:
	// 2026-01-31T10:00:00Z info
	// 2026-01-31T10:05:00Z error
}

// A file of any size is sent, and the response saved, in a few MiB of memory. The script needs the
// directive //wake:allow http https://ocr.example.com/.
func ExampleContext_HTTP() {
	host := waketest.NewHost(map[string]string{"/scans/a.png": "pixels"}, nil)
	host.Serve = func(wake.Request) (wake.Response, error) { // stands in for the server
		return wake.Response{Status: 200, Body: []byte("Dear Ada")}, nil
	}
	c := contextOn(host)

	res, err := c.HTTP(wake.Request{
		Method:       "POST",
		URL:          "https://ocr.example.com/read",
		Header:       map[string]string{"Idempotency-Key": c.Key()},
		BodyFile:     "/scans/a.png",
		ResponseFile: "/text/a.txt",
	})
	must(err)
	text, err := c.ReadText("/text/a.txt")
	must(err)
	fmt.Println(res.Status, text)
	// Output: 200 Dear Ada
}

// The script needs the directive //wake:allow run pdftotext.
func ExampleContext_Command() {
	host := waketest.NewHost(map[string]string{"/inbox/a.pdf": "no PDF"}, nil)
	host.Run = func(cmd *wake.Cmd) int { // stands in for the program
		fmt.Fprintln(cmd.Stderr, "not a PDF file")
		return 1
	}
	c := contextOn(host)

	cmd := c.Command("pdftotext", "/inbox/a.pdf", "/text/a.txt")
	cmd.From = []string{"/inbox/a.pdf"} // the text is as private as the document
	var exit *wake.ExitError
	if errors.As(cmd.Run(), &exit) {
		fmt.Printf("exit code %d: %s", exit.ExitCode(), exit.Stderr)
	}
	// Output: exit code 1: not a PDF file
}

// An event can be postponed without end, so this handler uses its time to give up.
func ExampleRetryAfter() {
	handle := func(c *wake.Context, e wake.Event) error {
		if c.Exists(e.Path + ".signature") {
			return c.Rename(e.Path, "/signed/"+e.Name)
		}
		missing := errors.New("the signature is missing")
		if c.Now().Sub(e.Time) > time.Hour {
			return wake.Permanent(missing)
		}
		return wake.RetryAfter(time.Minute, missing)
	}

	c := contextWith(map[string]string{"/inbox/a.pdf": "contract"})
	for _, age := range []time.Duration{0, 2 * time.Hour} {
		err := handle(c, wake.Event{Path: "/inbox/a.pdf", Name: "a.pdf", Time: c.Now().Add(-age)})
		var retry *wake.RetryError
		var permanent *wake.PermanentError
		switch {
		case errors.As(err, &retry):
			fmt.Println("again in", retry.After)
		case errors.As(err, &permanent):
			fmt.Println("a dead letter:", permanent.Err)
		}
	}
	// Output:
	// again in 1m0s
	// a dead letter: the signature is missing
}
