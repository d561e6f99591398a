package calllog

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
)

// TestUnwritableLogWarnsOnce checks that each outage of the log's file causes one warning.
func TestUnwritableLogWarnsOnce(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "logs")
	l, err := OpenLog(filepath.Join(dir, "functions.jsonl"))
	if err == nil {
		err = os.WriteFile(dir, nil, 0o644) // so that the folder cannot be made
	}
	if err != nil {
		t.Fatal(err)
	}
	_ = l.Add(funcapi.Entry{}) // starts the file's goroutine outside the bubble
	synctest.Test(t, func(t *testing.T) {
		l.changed = make(chan struct{})
		var out bytes.Buffer
		log := slog.New(slog.NewTextHandler(&out, nil))
		for outages := 1; outages <= 2; outages++ {
			for range 100 {
				l.AddOrWarn(funcapi.Entry{Trigger: "f", Result: "done"}, log)
				time.Sleep(time.Minute)
			}
			if got := strings.Count(out.String(), "cannot write the function log"); got != outages {
				t.Errorf("%d warnings after %d outages", got, outages)
			}
			time.Sleep(time.Hour)
		}
	})
}
