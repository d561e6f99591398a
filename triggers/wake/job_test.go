package wake_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestJobArguments(t *testing.T) {
	for _, tt := range []struct{ file, line, want string }{
		{"/in/s/a_R1.fq", "{dir}/{stem}_R2.fq {out}/{name}", `["/in/s/a_R2.fq" "/out/s/a_R1.fq"]`},
		{"/in/a {out}.x", `{stem} ${name} \{name} {print}`, `["a {out}" "${name}" "{name}" "{print}"]`},
		{"/in/-rf", "{file} --label={name} -- {name}", `["/in/-rf" "--label=-rf" "--" "-rf"]`},
		{"/in/-rf", "{name}", "could take for an option"},
		{"/in/@list", "{stem}", "could take for an option"},
		{"/in/...x", "{out}/{stem}", `["/out/...x"]`},
		{"/in/a", "{file}", "only in this log"},
	} {
		w := waketest.New(t, map[string]string{tt.file: ""})
		w.Host.Run = func(cmd *wake.Cmd) int {
			fmt.Fprintf(cmd.Stdout, "%q", cmd.Args[1:])
			return 0
		}

		err := w.RunJob(w.Arrive(tt.file), wake.Job{Command: strings.Fields("p " + tt.line), In: "/in", Out: "/out", Match: "*_R1.fq"})
		if got := fmt.Sprint(err, w.Logs()); !strings.Contains(got, tt.want) {
			t.Errorf("%s for %s: %s", tt.line, tt.file, got)
		}
	}
}
