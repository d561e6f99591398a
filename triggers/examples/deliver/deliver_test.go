package deliver

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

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
	waiting  []waketest.Postponement // oldest first
	events   int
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

// remotePath matches the arguments of rclone that name a folder on the server.
var remotePath = regexp.MustCompile(`^(?:server:|again:|:combine,.*':\w+/)(.*)`)

// folderIn returns the first or the second folder of the server that a command names.
func folderIn(cmd *wake.Cmd, index int) string {
	var folders []string
	for _, arg := range cmd.Args {
		if match := remotePath.FindStringSubmatch(arg); match != nil {
			folders = append(folders, strings.ToLower(match[1])+"/")
		}
	}
	return append(folders, "", "")[index]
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
		isPurged := cmd.Args[1] == "purge" && strings.HasPrefix(name, folderIn(cmd, 0))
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
	file := folderIn(cmd, 0) + strings.ToLower(name)
	content, isThere := p.hidden[file]
	switch to := folderIn(cmd, 1); {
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

// call passes events to the handler, and keeps those that still wait.
func (p *partner) call(resumed bool, events ...wake.Event) error {
	p.Host.Resuming, p.Host.Postponed = resumed, nil
	if err := HandleBatch(p.Context, events); err != nil {
		return err
	}

	for _, e := range events {
		p.waiting = slices.DeleteFunc(p.waiting, func(w waketest.Postponement) bool { return w.Event.Time.Equal(e.Time) })
	}
	p.waiting = append(p.waiting, p.Host.Postponed...)
	slices.SortFunc(p.waiting, func(a, b waketest.Postponement) int { return a.Event.Time.Compare(b.Event.Time) })
	return nil
}

// send makes the first call for an event.
func (p *partner) send(typ wake.EventType, name string) {
	p.events++
	e := p.Event(typ, name)
	e.Time = e.Time.Add(time.Duration(p.events))
	if err := p.call(false, e); err != nil {
		p.t.Fatal(err)
	}
}

func (p *partner) add(name, content string) {
	p.Write(In+"/"+name, content)
	p.send(wake.Arrive, In+"/"+name)
}

func (p *partner) remove(name string) {
	if err := p.Remove(In + "/" + name); err != nil {
		p.t.Fatal(err)
	}
	for i := range p.waiting {
		if e := &p.waiting[i].Event; e.Path == In+"/"+name {
			e.Type = wake.Remove
		}
	}
}

// step makes one call for the events that are due, as a node would.
func (p *partner) step() error {
	var due []wake.Event
	isDelayed := map[string]bool{}
	for _, w := range p.waiting {
		isDelayed[w.Event.Path] = isDelayed[w.Event.Path] || w.Delay > 0
		if !isDelayed[w.Event.Path] {
			due = append(due, w.Event)
		}
	}
	if len(due) == 0 {
		return nil
	}
	return p.call(true, due...)
}

// work takes enough steps for a few files, and returns how many have failed.
func (p *partner) work() (failures int) {
	for range 30 {
		if p.step() != nil {
			failures++
		}
	}
	return failures
}

// runSchedule ends all delays, and works.
func (p *partner) runSchedule() {
	for i := range p.waiting {
		p.waiting[i].Delay = 0
	}
	p.send(wake.Every, "")
	p.work()
}

// want checks what the importer has, and that nothing waits.
func (p *partner) want(what string, imported ...string) {
	p.t.Helper()
	if !slices.Equal(p.imported, imported) || len(p.waiting) > 0 || len(p.hidden) > 0 {
		p.t.Errorf("%s: the importer has %q, the server %q, and these wait: %v", what, p.imported, p.hidden, p.waiting)
	}
}

func TestLostResponses(t *testing.T) {
	for cut := 1; cut <= 13; cut++ {
		p := newPartner(t)
		p.cut = cut
		p.add("a", "older")
		p.add("sub/b", "b")
		p.add("sub/B", "B")
		p.add("a", "newer")

		if failures := p.work(); failures != 1 {
			t.Errorf("cut %d: %d failures", cut, failures)
		}
		p.want(fmt.Sprint("cut ", cut), "a=older", "sub/b=b", "sub/B=B", "a=newer")
		for file := range p.Files() {
			if strings.HasPrefix(file, State+"/") && file != State+"/progress" {
				t.Errorf("cut %d: %s is left over", cut, file)
			}
		}
	}
}

func TestFileWithTwoNamesIsSentOnce(t *testing.T) {
	p := newPartner(t)
	p.add("a", "1")
	if err := p.Link(In+"/a", In+"/b"); err != nil {
		t.Fatal(err)
	}
	p.send(wake.Arrive, In+"/b")
	p.add("c", "1")
	p.work()
	p.want("a link and an equal file", "a=1", "c=1")

	if marks, err := p.ReadDir(State + "/files"); len(marks) > 0 || err != nil {
		t.Errorf("%d marks are left: %v", len(marks), err)
	}
}

func TestFileThatIsRenamedWhileItWaitsIsSentOnce(t *testing.T) {
	for steps := range 3 {
		p := newPartner(t)
		p.add("scan", "1")
		for range steps {
			if err := p.step(); err != nil {
				t.Fatal(err)
			}
		}
		if err := p.Rename(In+"/scan", In+"/invoice"); err != nil {
			t.Fatal(err)
		}
		p.send(wake.Arrive, In+"/invoice")
		p.work()
		p.want(fmt.Sprintf("a rename after %d steps", steps), "scan=1")
	}

	p := newPartner(t)
	p.add("scan", "1")
	p.waiting = nil // a person drops the event
	if err := p.Rename(In+"/scan", In+"/invoice"); err != nil {
		t.Fatal(err)
	}
	p.send(wake.Arrive, In+"/invoice")
	p.work()
	p.want("a rename after a drop", "invoice=1")
}

// A call may lack an event of the batch that is under way, and a later call may have it.
func TestEventThatMissesACall(t *testing.T) {
	for cut := 1; cut <= 7; cut++ {
		p := newPartner(t)
		p.cut = cut
		p.add("a", "1")
		for len(p.waiting) > 0 && p.step() == nil {
		}

		p.waiting[0].Delay = time.Hour
		p.add("b", "2")
		p.work()
		p.runSchedule()
		slices.Sort(p.imported)
		p.want(fmt.Sprint("cut ", cut), "a=1", "b=2")
	}
}

func TestFileIsTakenBack(t *testing.T) {
	for steps := range 4 { // the fourth step renames the file
		for how, takeBack := range map[string]func(*partner){
			"dropped": func(p *partner) { p.waiting = nil },
			"deleted": func(p *partner) { p.remove("a") },
		} {
			p := newPartner(t)
			p.add("a", "wrong")
			for range steps {
				if err := p.step(); err != nil {
					t.Fatal(err)
				}
			}

			takeBack(p)
			if how == "deleted" {
				p.work()
			}
			p.add("a", "right")
			p.work()
			p.want(fmt.Sprintf("%s after %d steps", how, steps), "a=right")
			if isRejected := len(p.Host.Rejected) > 0; isRejected != (how == "deleted") {
				t.Errorf("%s after %d steps: it has rejected %v", how, steps, p.Host.Rejected)
			}
		}
	}
}

func TestWithdrawnFileLeavesTheServer(t *testing.T) {
	for how, takeBack := range map[string]func(*partner){
		"dropped": func(p *partner) { p.waiting = nil },
		"deleted": func(p *partner) { p.remove("a") },
	} {
		p := newPartner(t)
		p.Host.Run = func(cmd *wake.Cmd) int {
			if cmd.Args[1] == "copy" { // each upload breaks off
				p.cut = p.commands + 1
			}
			return p.rclone(cmd)
		}
		p.add("a", "wrong")
		if failures := p.work(); failures == 0 || len(p.hidden) == 0 {
			t.Fatalf("after %d failures, the server has %q", failures, p.hidden)
		}

		takeBack(p)
		p.runSchedule()
		p.want(how)

		commands := p.commands
		p.runSchedule()
		if p.commands > commands {
			t.Errorf("%s: an idle run has used the server", how)
		}
	}
}

func TestReplacedFileIsNotDeleted(t *testing.T) {
	p := newPartner(t)
	p.add("a", "replaced in its archive")
	p.add("a", "archived")
	p.add("a", "wrong")
	p.remove("a")
	p.waiting[1].Event.Type = wake.Arrive // its file is still in the archive

	p.work()
	p.want("all that nobody has deleted", "a=replaced in its archive", "a=archived")
}

func TestEarlierQueueDoesNotReplaceANewerVersion(t *testing.T) {
	p := newPartner(t)
	file := State + "/held/" + hashOf("a")
	p.Write(file, "stale")
	if err := p.SetXattr(file, nameAttr, []byte("a")); err != nil {
		t.Fatal(err)
	}
	p.add("a", "fresh")
	p.work()

	p.send(wake.Arrive, State+"/bell")
	p.work()
	p.want("after the bell", "a=fresh")
	if len(p.Host.OwnProblems) > 0 {
		t.Errorf("the problems are %q", p.Host.OwnProblems)
	}
}

func TestNewInstallationSendsNothingOfTheLast(t *testing.T) {
	p := newPartner(t)
	p.add("a", "for the first partner")
	if err := errors.Join(p.step(), p.step(), p.step()); err != nil || len(p.hidden) == 0 {
		t.Fatalf("the server has %q: %v", p.hidden, err)
	}

	Server, p.waiting, p.hidden = "other:445", nil, map[string]string{}
	p.add("b", "for the second")
	p.runSchedule()
	p.want("the second partner", "b=for the second")
}

func TestQueueOfAnEarlierRelease(t *testing.T) {
	p := newPartner(t)
	for file, content := range map[string]string{"held/" + hashOf("a"): "1", "later/" + hashOf("a") + "/000000000001": "2"} {
		p.Write(State+"/"+file, content)
		if err := p.SetXattr(State+"/"+file, nameAttr, []byte("a")); err != nil {
			t.Fatal(err)
		}
	}
	p.runSchedule()
	p.want("without a proof")
	if !strings.Contains(p.Host.OwnProblems["files"], "may be for another partner") {
		t.Errorf("the problems are %q", p.Host.OwnProblems)
	}

	p.add("a", "3")
	p.send(wake.Arrive, State+"/bell")
	p.work()
	p.want("after the bell", "a=1", "a=2", "a=3")
	if len(p.Host.OwnProblems) > 0 {
		t.Errorf("the problems are %q", p.Host.OwnProblems)
	}
}

func TestEarlierQueueIsReportedDuringAnOutage(t *testing.T) {
	p := newPartner(t)
	p.Host.Run = func(*wake.Cmd) int { return 1 }
	file := State + "/held/" + hashOf("a")
	p.Write(file, "1")
	if err := p.SetXattr(file, nameAttr, []byte("a")); err != nil {
		t.Fatal(err)
	}

	p.send(wake.Arrive, State+"/bell")
	p.work()
	if !strings.Contains(p.Host.OwnProblems["files"], "count as done") {
		t.Errorf("the problems are %q", p.Host.OwnProblems)
	}
}

func TestVanishedFileIsSentAgain(t *testing.T) {
	for scan := 3; scan <= 5; scan++ {
		p := newPartner(t)
		p.scan = scan
		p.add("a", "1")
		p.work()
		if !strings.Contains(p.Host.OwnProblems["files"], "vanished") || len(p.waiting) != 1 {
			t.Errorf("scan %d: the problems are %q, and these wait: %v", scan, p.Host.OwnProblems, p.waiting)
		}

		p.runSchedule()
		p.want(fmt.Sprint("scan ", scan), "a=1")
		if len(p.Host.OwnProblems) > 0 {
			t.Errorf("scan %d: the problems are %q", scan, p.Host.OwnProblems)
		}
	}
}

func TestBatchSpellsEachFolderInOneWay(t *testing.T) {
	batch := firstBatch([]delivery{{Name: "acme/a"}, {Name: "ACME/b"}, {Name: "acme./c"}, {Name: "other/d"}})
	if names := namesOf(batch); !slices.Equal(names, []string{"acme/a", "other/d"}) {
		t.Errorf("the batch has %q", names)
	}
}

func TestTempOnAnotherShareIsRefused(t *testing.T) {
	p := newPartner(t)
	Temp = "staging"
	p.add("a", "1")
	p.work()
	if p.commands > 0 || !strings.Contains(p.Host.OwnProblems["server"], "another share") {
		t.Errorf("%d commands, and the problems %q", p.commands, p.Host.OwnProblems)
	}
}

func TestWaitingVersionsAreBounded(t *testing.T) {
	p := newPartner(t)
	for i := range maxVersions {
		p.Write(fmt.Sprintf("%s/%020d", versionsOf(p.Arrive(In+"/a")), i), "it waits")
	}
	p.add("a", "one too many")
	if len(p.waiting) > 0 || len(p.Host.Rejected) != 1 {
		t.Errorf("it has rejected %v", p.Host.Rejected)
	}
}

func TestNewerVersionFromAnEarlierClock(t *testing.T) {
	p := newPartner(t)
	p.add("a", "older")
	p.events = -10
	p.add("a", "newer")

	events := []wake.Event{p.waiting[1].Event, p.waiting[0].Event}
	for range 20 {
		if err := p.call(true, events...); err != nil {
			t.Fatal(err)
		}
		events = events[len(events)-len(p.waiting):]
		if len(events) == 0 {
			break
		}
	}
	p.want("both versions", "a=older", "a=newer")
}
