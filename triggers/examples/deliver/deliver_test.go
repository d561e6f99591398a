package deliver

import (
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// A partner stands in for rclone, its server, and an importer that takes each file at once.
type partner struct {
	*waketest.World
	hidden   map[string]string // by path
	imported []string
	commands int
	cut      int // the command whose response is lost
}

func (p *partner) rclone(cmd *wake.Cmd) int {
	input, _ := io.ReadAll(cmd.Stdin) // it is a string
	var folder string
	if i := slices.IndexFunc(cmd.Args, func(a string) bool { return strings.HasPrefix(a, "server:") }); i >= 0 {
		folder = cmd.Args[i] + "/"
	}

	var log []string
	for _, name := range strings.Fields(string(input)) {
		content, isThere := p.hidden[folder+name]
		if cmd.Args[1] == "copy" {
			p.hidden[folder+name] = p.Read(path.Join(cmd.Args[3], name))
			log = append(log, fmt.Sprintf(`{"msg":"Copied","object":%q}`, name))
		} else if isThere {
			delete(p.hidden, folder+name)
			p.imported = append(p.imported, name+"="+content)
			log = append(log, fmt.Sprintf(`{"msg":"Moved","object":%q}`, name))
		}
	}
	for name := range p.hidden {
		below, ok := strings.CutPrefix(name, folder)
		if ok && cmd.Args[1] == "lsjson" {
			fmt.Fprintf(cmd.Stdout, `{"Path":%q}`+"\n", below)
		} else if ok && cmd.Args[1] == "purge" {
			delete(p.hidden, name)
		}
	}

	p.commands++
	if p.commands == p.cut {
		fmt.Fprintln(cmd.Stderr, "connection lost")
		return 1
	}
	fmt.Fprintln(cmd.Stderr, strings.Join(log, "\n"))
	return 0
}

func TestLostResponses(t *testing.T) {
	Kind, Server, User, To, State = "s3", "erp:443", "ada", "import", "/state/deliver"
	for cut := 1; cut <= 5; cut++ {
		p := &partner{World: waketest.New(t, nil), hidden: map[string]string{}, cut: cut}
		p.Host.Run = p.rclone
		p.Host.Secrets = map[string]string{Password: "a password"}
		for _, file := range [][2]string{{"/a", "older"}, {"/sub/b", "b"}, {"/a", "newer"}} {
			p.Write(In+file[0], file[1])
			if err := Handle(p.Context, p.Arrive(In+file[0])); err != nil {
				t.Fatal(err)
			}
		}

		failures := 0
		for range 10 {
			if Handle(p.Context, p.Arrive(State+"/bell")) != nil {
				failures++
			}
		}
		slices.Sort(p.imported)
		if !slices.Equal(p.imported, []string{"a=newer", "sub/b=b"}) || len(p.hidden) > 0 || failures != 1 {
			t.Errorf("cut %d: %d failures; the importer has %q, and the server %q", cut, failures, p.imported, p.hidden)
		}
	}
}
