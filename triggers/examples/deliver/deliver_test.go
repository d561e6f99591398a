package deliver

import (
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// A partner stands in for rclone, a server that folds case, and an importer that takes each file at
// once.
type partner struct {
	*waketest.World
	t        *testing.T
	hidden   map[string]string // by path in lower case
	imported []string
	commands int
	cut      int // the command whose response is lost
	scan     int // the command after which a scanner removes the files named a
}

func newPartner(t *testing.T) *partner {
	Kind, Server, User, To, Temp, State = "smb", "erp:445", "ada", "data/import", "", "/state/deliver"
	p := &partner{World: waketest.New(t, nil), t: t, hidden: map[string]string{}}
	p.Host.Run = p.rclone
	p.Host.Secrets = map[string]string{Password: "a password"}
	return p
}

// folderIn returns the folder that a command names on one of rclone's remotes.
func folderIn(cmd *wake.Cmd, remote string) string {
	for _, arg := range cmd.Args {
		if folder, ok := strings.CutPrefix(arg, remote+":"); ok {
			return strings.ToLower(folder) + "/"
		}
	}
	return ""
}

func (p *partner) rclone(cmd *wake.Cmd) int {
	if cmd.Args[1] == "obscure" {
		return 0
	}
	input, _ := io.ReadAll(cmd.Stdin) // it is a string
	var log []string
	for _, name := range strings.Fields(string(input)) {
		log = append(log, fmt.Sprintf(`{"msg":%q,"object":%q}`, p.apply(cmd, name), name))
	}

	p.commands++
	maps.DeleteFunc(p.hidden, func(name, _ string) bool {
		isPurged := cmd.Args[1] == "purge" && strings.HasPrefix(name, folderIn(cmd, "server"))
		return isPurged || p.commands == p.scan && path.Base(name) == "a"
	})
	if p.commands == p.cut {
		fmt.Fprintln(cmd.Stderr, "connection lost")
		return 1
	}
	fmt.Fprintln(cmd.Stderr, strings.Join(log, "\n"))
	return 0
}

// apply runs a command for one file, and returns its message.
func (p *partner) apply(cmd *wake.Cmd, name string) string {
	file := folderIn(cmd, "server") + strings.ToLower(name)
	content, isThere := p.hidden[file]
	switch to := folderIn(cmd, "again"); {
	case cmd.Args[1] == "copy":
		p.hidden[file] = p.Read(path.Join(cmd.Args[3], name))
		return "Copied"
	case !isThere:
		return ""
	case cmd.Args[1] == "lsjson":
		fmt.Fprintf(cmd.Stdout, `{"Path":%q}`+"\n", name)
		return ""
	case to == To+"/":
		p.imported = append(p.imported, name+"="+content)
	default:
		p.hidden[to+strings.ToLower(name)] = content
	}
	delete(p.hidden, file)
	return "Moved"
}

func (p *partner) add(name, content string) {
	p.Write(In+"/"+name, content)
	if err := Handle(p.Context, p.Arrive(In+"/"+name)); err != nil {
		p.t.Fatal(err)
	}
}

// work takes enough steps for an event, and returns how many have failed.
func (p *partner) work(e wake.Event) (failures int) {
	for range 20 {
		if Handle(p.Context, e) != nil {
			failures++
		}
	}
	return failures
}

func TestLostResponses(t *testing.T) {
	for cut := 1; cut <= 12; cut++ {
		p := newPartner(t)
		p.cut = cut
		p.add("a", "older")
		p.add("sub/b", "b")
		p.add("sub/B", "B")
		p.add("a", "newer")

		failures := p.work(p.Arrive(State + "/bell"))
		inOrder := slices.Index(p.imported, "a=older") < slices.Index(p.imported, "a=newer")
		isAll := slices.Equal(slices.Sorted(slices.Values(p.imported)), []string{"a=newer", "a=older", "sub/B=B", "sub/b=b"})
		if !inOrder || !isAll || len(p.hidden) > 0 || failures != 1 {
			t.Errorf("cut %d: %d failures; the importer has %q, and the server %q", cut, failures, p.imported, p.hidden)
		}
	}
}

func TestVanishedFileIsSentAgain(t *testing.T) {
	for scan := 2; scan <= 4; scan++ {
		p := newPartner(t)
		p.scan = scan
		p.add("a", "1")
		p.work(p.Arrive(State + "/bell"))
		if !strings.Contains(p.Host.OwnProblems["files"], "vanished") {
			t.Errorf("scan %d: the problems are %q", scan, p.Host.OwnProblems)
		}

		p.work(p.Event(wake.Every, ""))
		if !slices.Equal(p.imported, []string{"a=1"}) || len(p.Host.OwnProblems) > 0 {
			t.Errorf("scan %d: the importer has %q, with the problems %q", scan, p.imported, p.Host.OwnProblems)
		}
	}
}

func TestBatchSpellsEachFolderInOneWay(t *testing.T) {
	p := newPartner(t)
	for _, name := range []string{"acme/a", "ACME/b", "acme./c", "other/d"} {
		p.add(name, "1")
	}
	if names, err := (&call{Context: p.Context}).nextBatch(); err != nil || len(names) != 2 {
		t.Errorf("%q, %v", names, err)
	}
}

func TestTempOnAnotherShareIsRefused(t *testing.T) {
	p := newPartner(t)
	Temp = "staging"
	p.add("a", "1")
	p.work(p.Arrive(State + "/bell"))
	if p.commands > 0 || !strings.Contains(p.Host.OwnProblems["server"], "another share") {
		t.Errorf("%d commands, and the problems %q", p.commands, p.Host.OwnProblems)
	}
}

func TestWaitingVersionsAreBounded(t *testing.T) {
	p := newPartner(t)
	p.add("a", "first")
	for i := range laterFiles {
		p.Write(laterCopy("a", i+1), "later")
	}
	p.add("a", "one too many")
	if p.Exists(laterCopy("a", laterFiles+1)) || len(p.Host.Rejected) != 1 {
		t.Errorf("it has rejected %v", p.Host.Rejected)
	}
}
