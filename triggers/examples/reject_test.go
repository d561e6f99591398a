package examples_test

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/examples/csv2json"
	"github.com/wakefs/wakefs/triggers/examples/expire"
	"github.com/wakefs/wakefs/triggers/examples/logrollup"
	"github.com/wakefs/wakefs/triggers/examples/partition"
	"github.com/wakefs/wakefs/triggers/examples/photosort"
	"github.com/wakefs/wakefs/triggers/examples/pystats"
	"github.com/wakefs/wakefs/triggers/examples/textract"
	"github.com/wakefs/wakefs/triggers/examples/thumbnail"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// The samples that run programs or use servers test their rejections themselves.
func TestSamplesReject(t *testing.T) {
	const malformed = "a,b\n1,2\n3,4\n5,6\n1,2,3,4\n7,8\n"
	for _, tt := range []struct {
		handle           func(*wake.Context, wake.Event) error
		file, data, want string // want is a part of the reason, or empty for a good file
	}{
		{csv2json.Handle, "/inbox/a.csv", "a,b\n1,2\n", ""},
		{csv2json.Handle, "/inbox/a.csv", malformed, "line 5"},
		{csv2json.Handle, "/inbox/a.XLS", "a,b\n1,2\n", "save it as .xlsx or .csv"},
		{csv2json.Handle, "/inbox/a.xlsx", "PK\x03\x04", "not in the expected format"},
		{pystats.Handle, pystats.In + "/a.csv", malformed, "line 5"},
		{thumbnail.Handle, "/photos/a.jpg", "text", "not a JPEG"},
		{thumbnail.Handle, "/photos/a.heic", "\x00\x00\x00\x18ftypheic", "save it as JPEG"},
		{thumbnail.Handle, "/photos/a.mov", "a film", "no thumbnail"},
		{photosort.Handle, photosort.In + "/a.mov", "a film", "not sorted"},
		{photosort.Handle, photosort.In + "/a.jpg", "without a date", ""},
		{textract.Handle, "/documents/a.docx", "text", "its text cannot be read"},
		{logrollup.Handle, logrollup.In + "/a.log.gz", "\x1f\x8b\x08 cut", "cannot be unpacked"},
		{logrollup.Handle, logrollup.In + "/a.log", "a line\n", ""},
		{partition.Handle, partition.In + "/a.jsonl", "text\n", "none of its lines"},
		{partition.Handle, partition.In + "/a.jsonl", "text\n{\"a\": 1}\n", ""},
		{expire.Handle, expire.In + "/.expire", "soon\n", "not a number of days"},
		{expire.Handle, expire.In + "/.expire", "7\n", ""},
	} {
		w := waketest.New(t, map[string]string{tt.file: tt.data})
		err := tt.handle(w.Context, w.Arrive(tt.file))

		reason := w.Host.Rejected[tt.file]
		fits := len(reason) <= wake.MaxReason && !strings.Contains(reason, tt.file)
		if err != nil || !fits || !strings.Contains(reason, tt.want) || (tt.want == "" && reason != "") {
			t.Errorf("%s with %q has the reason %q, and %v; want %q", tt.file, tt.data, reason, err, tt.want)
		}
		t.Log(reason)
	}
}
