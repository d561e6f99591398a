package e2e

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
)

// whileDisabled runs a script in the mount while the events of some functions wait. The script
// must lose a version.
func (n *testNode) whileDisabled(script string, functions ...string) {
	n.t.Helper()
	for _, name := range functions {
		n.ok("function", "disable", name)
	}
	n.script("cd mnt; %s", script)
	for _, name := range functions {
		n.ok("function", "enable", name)
	}
	n.awaitFunctions(true)
}

// wantInTrash checks that the only dead letter of a function leads to a version with that content.
func (n *testNode) wantInTrash(function, content string) {
	n.t.Helper()
	listed := n.exits(exitAttention, "files "+function+" --check")
	kept := regexp.MustCompile(`the trash has it as /(\S+)`).FindAllStringSubmatch(listed, -1)
	if len(kept) != 1 {
		n.t.Fatalf("the list does not have one lost version:\n%s", listed)
	}
	n.expect(kept[0][1], content)
}

func TestVersionIsLostUnderArrive(t *testing.T) {
	n := startNode(t)
	n.deploy("book", booking("//wake:on arrive /in/*", ""))
	n.deploy("take", handler("//wake:on arrive /queue/*", `if _, err := c.Stat(e.Path); err != nil { return nil }
		return c.Rename(e.Path, "/taken/"+e.Name)`))
	n.deploy("copy", handler("//wake:on arrive /in/*", `_, err := c.Copy(e.Path, "/out/"+e.Name); return err`))
	n.deploy("names", handler("//wake:on arrive /in/*", `w, err := c.Append("/names")
		if err != nil { return err }
		w.WriteString(e.Name + " ")
		return w.Close()`))

	n.whileDisabled(`mkdir in queue; printf monday >monday; printf tuesday >tuesday; cp monday in/a; cp tuesday in/a
		printf l >in/b; printf og >>in/b; cp monday queue/a; mv queue/a gone; cp tuesday queue/b`, "book", "take", "copy", "names")
	n.script(`test "$(tr ' ' '\n' <mnt/book | sort | xargs)" = 'log tuesday'`)
	n.wantInTrash("book", "monday")
	n.exits(exitAttention, "files take --check", "moved away before its call, to /gone")
	n.exits(exitOK, "files copy --check")
	n.exits(exitOK, "files names --check") // it has not looked at the files
}

func TestVersionInAUnitsFolderIsLost(t *testing.T) {
	n := startNode(t)
	n.deploy("book", booking("//wake:on ready /in/*/done\n//wake:needs .", `e.Path[:len(e.Path)-4] + "rows/a"`))
	n.whileDisabled(`mkdir -p in/day/rows; printf draft >draft; printf monday >monday; printf tuesday >tuesday
		cp draft in/day/rows/a; cp monday in/day/rows/a; touch in/day/done
		cp tuesday in/day/rows/a.part; mv in/day/rows/a.part in/day/rows/a; printf late >in/day/b`, "book")
	n.expect("book", " tuesday ")
	n.wantInTrash("book", "monday")
}

func TestLargeUnitIsNotBookedAgain(t *testing.T) {
	n := startNode(t)
	n.deploy("book", booking("//wake:on ready /in/*/done\n//wake:needs .", ""))
	n.eachThenWait("mkdir -p in new; (cd new; touch $(seq 1001); printf 17 >done); mv new in/")

	n.must(os.Rename(n.path("in/new"), n.path("in/paid")))
	n.eventually("the event waits for a person", func() error {
		if said := n.exits(exitOK, "why /in/paid/done"); !strings.Contains(said, "run book --now /in/paid/done") {
			return errors.New(said)
		}
		return nil
	})
	n.expect("book", "17 ")

	n.exits(exitOK, "run book --now /in/paid/done")
	n.exits(exitOK, "wait --file /in/paid/done --timeout 1m")
	n.expect("book", "17 17 ")
}

func TestFileThatIsRenamedWhileItIsSentAndTaken(t *testing.T) {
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
		if string(data) == "remove" {
			return c.Remove(e.Path)
		}
		return c.Rename(e.Path, "/sent/"+e.Name)`))
	n.script("mkdir -p mnt/in/paid mnt/kept")

	for _, tt := range []struct{ name, content, to string }{
		{"a", "move", "in/a2"}, {"b", "remove", "in/b2"}, {"c", "move", "in/paid/c"}, {"d", "remove", "kept/d"},
	} {
		n.write("in/"+tt.name, tt.content)
		if got := <-sent; got != "/"+tt.name {
			t.Fatalf("the server got %s before %s", got, tt.name)
		}
		n.must(os.Rename(n.path("in/"+tt.name), n.path(tt.to)))
		answer <- struct{}{}
		code := exitOK
		if tt.to == "kept/d" {
			code = exitAttention
		}
		n.exits(code, "wait --timeout 10s")
		if len(sent) > 0 {
			t.Fatalf("%s was sent again", <-sent)
		}
	}

	// A file that has left the rules is not the function's any more.
	n.script(`cd mnt; test "$(find in kept sent -type f | sort | xargs)" = 'kept/d sent/a sent/c'`)
	n.exits(exitAttention, "files send --check", "2 done", "1 failed", "to /kept/d")
}
