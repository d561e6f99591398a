package wrap

import (
	"strings"
	"testing"
	"time"
)

func TestUnitOptions(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct {
		o    Options
		want string // in the script, the warnings or the error
	}{
		{Options{Match: "*.d/", Settle: 10 * time.Minute}, "//wake:on ready ${In}/**/*.d/\n"},
		{Options{Match: "*.csv", Settle: time.Minute}, "//wake:settle 1m0s\n//wake:ignore own\n"},
		{Options{Match: "*.d/"}, "say how long one must be quiet"},
		{Options{Match: "*/", Settle: time.Minute, Needs: []string{"."}}, "do not go with --needs"},
		{Options{Match: "*.dcm", Needs: []string{"."}}, "use --match '*/' --settle 10m"},
	} {
		o := c.o
		o.Name, o.In, o.Out, o.Command = "job", "/in", "/out", []string{"ls", "{dir}"}

		var got string
		if f, err := New(o); err != nil {
			got = err.Error()
		} else {
			got = f.Files["job.go"] + strings.Join(f.Warnings, "\n")
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("--match %s: got\n%s", o.Match, got)
		}
	}
}

func TestOtherCase(t *testing.T) {
	for match, want := range map[string]string{
		"*.pdf": "*.{pdf,PDF}", "*.TIF": "*.{TIF,tif}", "*_R1.fq.gz": "*_R1.fq.{gz,GZ}", "*.d/": "*.{d,D}/",
		"*": "", "*.{pdf,PDF}": "", "*.[ch]": "", "*.001": "", "done.txt": "",
	} {
		if got := (&Options{Match: match}).OtherCase(); got != want {
			t.Errorf("%s: got %q, want %q", match, got, want)
		}
	}
}
