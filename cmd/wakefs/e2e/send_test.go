package e2e

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// receiveScript leaves a file for each call, and takes away what has arrived, as a pipeline would.
// So a sender cannot tell from the bucket what it has delivered.
const receiveScript = `//wake:on arrive /inbox/**
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	if err := c.WriteFile("/calls/"+c.Key(), []byte(e.Path)); err != nil || !c.Exists(e.Path) {
		return err
	}
	return c.Rename(e.Path, "/received/"+c.Key())
}
`

// sendWorld is a site and a centre, each a cluster in its own network namespace.
type sendWorld struct {
	t            *testing.T
	site, centre *testNode
	link         *uplink
	due          []string // what the centre's function should have been called with
}

// newSendWorld starts the clusters, after any changes to the site.
func newSendWorld(t *testing.T, prepare ...func(site *testNode)) *sendWorld {
	siteNet, centreNet := newNetns(t), newNetns(t)
	w := &sendWorld{t: t, link: newUplink(t, siteNet, centreNet)}
	w.site = newNode(t, "--allow-http", "http://"+uplinkAddr)
	w.site.net = siteNet
	for _, change := range prepare {
		change(w.site)
	}
	w.centre = newNode(t, "--s3", centreAddr)
	w.centre.net = centreNet
	startAll(w.site, w.centre)
	for _, dir := range []string{"inbox", "calls", "received"} {
		w.must(os.Mkdir(w.centre.path(dir), 0o755))
	}
	w.centre.deploy("receive", receiveScript)
	var key admin.NewS3Key
	out := w.centre.ok("s3", "key", "add", "site", "--bucket", "inbox", "--json")
	w.must(json.Unmarshal([]byte(out), &key))
	for name, value := range map[string]string{"s3-key-id": key.ID, "s3-key": key.Secret} {
		cmd := wakefsCommand(t.Context(), "secret", "add", name, "--data", w.site.data)
		cmd.Stdin = strings.NewReader(value)
		w.must(cmd.Run())
	}
	return w
}

func (w *sendWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// install installs the sample, with the mode as its name, its folder and its prefix.
func (w *sendWorld) install(mode string) {
	w.site.ok("function", "install", "send", "--yes", "--name", mode, "--set", "Mode="+mode,
		"--set", "In=/"+mode, "--set", "Prefix="+mode, "--set", "Retry=200ms",
		"--set", "Bucket=http://"+uplinkAddr+"/inbox/")
}

func (w *sendWorld) expect(name, content string) {
	w.due = append(w.due, fmt.Sprintf("/inbox/%s %.8x", name, sha256.Sum256([]byte(content))))
}

func (w *sendWorld) put(name, content string) {
	w.site.write(name, content)
	w.expect(name, content)
}

// check waits for both clusters, and compares the calls at the centre with those that are due.
func (w *sendWorld) check(what string) {
	w.t.Helper()
	w.t.Log(what)
	w.site.ok("function", "wait")
	w.centre.ok("function", "wait")
	w.link.set(nil)
	calls, err := os.ReadDir(w.centre.path("calls"))
	w.must(err)
	var got []string
	for _, call := range calls {
		name := sampleInput(w.t, w.centre.path("calls", call.Name()))
		content, err := os.ReadFile(w.centre.path("received", call.Name()))
		if err != nil {
			w.t.Fatalf("%s: %s has arrived once too often: %v", what, name, err)
		}
		got = append(got, fmt.Sprintf("%s %.8x", name, sha256.Sum256(content)))
		w.must(os.Remove(w.centre.path("calls", call.Name())))
	}
	slices.Sort(got)
	slices.Sort(w.due)
	if !slices.Equal(got, w.due) {
		w.t.Fatalf("%s: the centre got\n%q, want\n%q", what, got, w.due)
	}
	w.due = nil
	if left := w.site.script("find mnt/move mnt/sending/*.tickets -type f"); left != "" {
		w.t.Fatalf("%s: the site still has\n%s", what, left)
	}
}

// interrupt writes a file, and calls meanwhile while the link holds the first request that matches.
func (w *sendWorld) interrupt(name, content string, match func(*http.Request) bool, meanwhile func()) {
	w.t.Helper()
	var held atomic.Bool
	release := make(chan struct{})
	defer close(release)
	w.link.set(func(r *http.Request) linkFault {
		if match(r) && !held.Swap(true) {
			<-release
		}
		return passRequest
	})
	w.site.write(name, content)
	w.await("a request for "+name, held.Load)
	meanwhile()
}

func (w *sendWorld) await(what string, done func() bool) {
	w.t.Helper()
	w.site.eventually(what, func() error {
		if !done() {
			return errors.New("not yet")
		}
		return nil
	})
}

// awaitDelivery waits until the centre's function has been called since the last check.
func (w *sendWorld) awaitDelivery() {
	w.t.Helper()
	w.await("a call at the centre", func() bool {
		calls, _ := os.ReadDir(w.centre.path("calls"))
		return len(calls) > 0
	})
}

func isCompletion(r *http.Request) bool { return r.Method == "POST" && r.URL.Query().Has("uploadId") }
func isFirstPart(r *http.Request) bool  { return r.URL.Query().Get("partNumber") == "1" }

// twoParts returns content that takes two parts.
func twoParts(seed byte) string {
	data := make([]byte, 5<<20+1000)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data) // it cannot fail
	return string(data)
}

// TestSendBetweenClusters runs the sample send over a bad link. The sample's own tests have the
// outages of days, in virtual time.
func TestSendBetweenClusters(t *testing.T) {
	w := newSendWorld(t)
	w.existingFiles()
	w.badLink()
	w.halfWrittenFiles()
	w.changeBetweenParts()
	w.writerDuringCompletion()
	w.killDuringCompletion()
	w.smallQuota()
	w.backlog(envInt(t, "WAKEFS_SEND_FILES", 150))
}

func (w *sendWorld) existingFiles() {
	for _, mode := range []string{"move", "copy"} {
		w.put(mode+"/before", "older than the function")
		w.install(mode)
		w.site.ok("function", "run", mode, "--over", "/"+mode+"/**")
	}
	w.check("existing files")
	w.must(os.Chmod(w.site.path("copy/before"), 0o600))
	w.site.ok("function", "run", "copy", "--over", "/copy/**")
	w.check("a second run")
	w.site.expect("copy/before", "older than the function")
}

// badLink loses the first response to each kind of request for a file, and cuts each large part.
func (w *sendWorld) badLink() {
	seen := map[string]int{}
	w.link.set(func(r *http.Request) linkFault {
		query := r.URL.Query()
		query.Del("uploadId")
		kind := r.Method + r.URL.Path + query.Encode()
		seen[kind]++
		switch {
		case seen[kind] > 1:
			return passRequest
		case r.ContentLength > 1<<20:
			return cutRequest
		}
		return dropResponse
	})
	w.put("move/large", twoParts(1))
	w.put("move/a/b/ä ö+$&=:;,@!'\"<>()*[]%41#?.txt", "odd")
	w.put("copy/empty", "")
	w.check("a bad link")
	if left := w.centre.script("find mnt/.wakefs-uploads/[0-9]* -mindepth 1"); left != "" {
		w.t.Fatalf("the centre has unfinished uploads:\n%s", left)
	}
}

// halfWrittenFiles lets events wait while their files are removed, rewritten and broken off.
func (w *sendWorld) halfWrittenFiles() {
	w.site.ok("function", "disable", "move")
	w.site.script("cd mnt/move; echo old | tee gone rewritten; rm gone")
	finish := w.site.beginUpload("move/rewritten", "new ")
	w.site.breakUpload("move/broken")
	w.site.ok("function", "enable", "move")
	w.site.shows("function dead move", "unfinished: ")
	w.site.shows("function waiting move", `it waits until "/move/rewritten" is closed`)

	finish("new")
	w.expect("move/rewritten", "new new")
	w.put("move/broken", "whole")
	w.check("half-written files")
	w.site.shows("function dead move", "No dead letters")
}

// changeBetweenParts changes both parts of a file in place, and keeps its size and mtime.
func (w *sendWorld) changeBetweenParts() {
	old := twoParts(2)
	end := len(old) - 3
	name := w.site.path("copy/changing")
	w.interrupt("copy/changing", old, isFirstPart, func() {
		info, err := os.Stat(name)
		w.must(err)
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		w.must(err)
		for _, offset := range []int{0, end} {
			_, err = f.WriteAt([]byte("new"), int64(offset))
			w.must(err)
		}
		w.must(f.Close())
		w.must(os.Chtimes(name, info.ModTime(), info.ModTime()))
	})
	w.expect("copy/changing", "new"+old[3:end]+"new")
	w.check("a change between parts")
}

// writerDuringCompletion opens a file just before it would be removed, and writes only afterwards.
func (w *sendWorld) writerDuringCompletion() {
	var f *os.File
	var err error
	calls := len(w.site.calls("move"))
	w.interrupt("move/log", "one", isCompletion, func() {
		f, err = os.OpenFile(w.site.path("move/log"), os.O_WRONLY|os.O_APPEND, 0)
		w.must(err)
	})
	defer f.Close()
	w.awaitDelivery()
	w.await("the end of the call", func() bool { return len(w.site.calls("move")) > calls+1 })
	_, err = f.WriteString(" two")
	w.must(errors.Join(err, f.Close()))
	w.expect("move/log", "one")
	w.expect("move/log", "one two")
	w.check("a writer during the completion")
}

// smallQuota lets the first parts of two files fill the centre's quota.
func (w *sendWorld) smallQuota() {
	w.centre.ok("quota", "add", w.centre.path("inbox"), "10MiB")
	halfway := map[string]bool{}
	w.link.set(func(r *http.Request) linkFault {
		if r.URL.Query().Get("partNumber") == "2" && len(halfway) < 2 {
			halfway[r.URL.Path] = true
			return dropRequest
		}
		return passRequest
	})
	w.put("move/first", twoParts(3))
	w.put("move/second", twoParts(4))
	w.check("a quota with room for one file")
	w.centre.ok("quota", "remove", w.centre.path("inbox"))
}

func (w *sendWorld) killDuringCompletion() {
	w.interrupt("move/killed", "once", isCompletion, w.site.kill)
	w.awaitDelivery()
	w.site.start()
	w.expect("move/killed", "once")
	w.check("a kill during the completion")
}

// backlog writes, renames and removes files while the link is down.
func (w *sendWorld) backlog(files int) {
	var dropped atomic.Int64
	w.link.set(func(*http.Request) linkFault {
		dropped.Add(1)
		return dropRequest
	})
	for i := range files {
		w.put(fmt.Sprint("move/backlog/", i), fmt.Sprint(i))
	}
	w.site.write("move/rewritten", "old")
	w.put("move/rewritten", "new")
	w.site.write("move/removed", "never")
	w.must(os.Remove(w.site.path("move/removed")))
	w.site.write("move/old/f", "renamed")
	w.must(os.Rename(w.site.path("move/old"), w.site.path("move/new")))
	w.expect("move/new/f", "renamed")
	w.await("failed requests", func() bool { return dropped.Load() > int64(files) })
	var completions atomic.Int64
	w.link.set(func(r *http.Request) linkFault {
		if isCompletion(r) {
			completions.Add(1)
		}
		return passRequest
	})
	for n := int64(0); n < int64(files); n += 100 { // the timeout applies to each hundred
		w.await("progress with the backlog", func() bool { return completions.Load() > n })
	}
	w.check("a backlog")
}
