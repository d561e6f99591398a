package wrap

import (
	"strings"
	"testing"
)

func TestNewData(t *testing.T) {
	for _, tt := range []struct{ edit, with, want string }{
		{edit: "echo >>a.sh; touch n.txt other.txt"},
		{edit: "echo >>n.txt; echo >>~/.number", want: "~/.number n.txt"},
		{edit: "echo >>n.txt; echo >>~/.number", with: "./n.txt ~/.number"},
		{edit: "echo >job.log; echo >spool/2", want: "job.log spool/2"},
		{edit: "echo >spool/2", with: "spool"},
	} {
		t.Chdir(project(t, map[string]string{
			"job/a.sh": "cat n.txt ~/.number spool/* >>job.log", "job/n.txt": "1", "job/spool/1": "1", ".number": "1",
		}) + "/job")
		o := options("sh", "a.sh", "{file}")
		o.With = strings.Fields(tt.with)
		deployed := compiled(t, o)
		if _, err := deployed.Write(); err != nil {
			t.Fatal(err)
		}
		inShell(t, tt.edit)

		if got := strings.Join(ReadOrigin("f").NewData(nil), " "); got != tt.want {
			t.Errorf("%+v: before the first deployment, %q", tt, got)
		}
		if _, err := compiled(t, o).Write(); err != nil { // as `function test` does
			t.Fatal(err)
		}
		if got := strings.Join(ReadOrigin("f").NewData(deployed.Files), " "); got != tt.want {
			t.Errorf("%+v: %q", tt, got)
		}
	}
}
