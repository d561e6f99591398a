package s3_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
)

func TestPartsCountOnceInTheQuotaOfTheRoot(t *testing.T) {
	w := newWorld(t)
	w.propose(&fs.SetHistory{Mode: fs.HistoryOn})
	w.propose(&fs.SetQuota{Dir: fs.RootIno, MaxBytes: 100 << 10})
	w.want("200", "PUT", "bkt/f", "old")
	w.complete("200", "bkt/f", w.upload("bkt/f", noise(1, 60<<10)))
	w.want("403 QuotaExceeded", "PUT", "bkt/g", noise(2, 60<<10))
	if list := must(w.meta.ReadDir(t.Context(), fs.TrashIno, "", 10)); len(list) != 1 {
		t.Errorf("parts are in the trash: %v", list)
	}
}

func TestDatesAfterAnOlderFileIsMovedIn(t *testing.T) {
	w := newWorld(t)
	date := func(seconds int64) string { return time.Unix(seconds, 0).UTC().Format(http.TimeFormat) }
	at := func(seconds int64, op fs.Op) {
		tx := &fs.Tx{Time: seconds * int64(time.Second), Ops: []fs.Op{op}}
		must(w.meta.Propose(t.Context(), tx, fs.Committed))
	}
	const written, seen, moved = 100, 200, 300
	for _, key := range []string{"bkt/staged", "bkt/next/page"} {
		w.want("200", "PUT", key, "text")
		at(written, &fs.SetAttr{Ino: w.attr("/" + key).Ino, Set: fs.SetMtimeNow})
		w.want("304", "GET", key, "", "If-Modified-Since", date(seen))
	}
	bucket := w.attr("/bkt").Ino
	at(moved, &fs.Rename{Parent: bucket, Name: "staged", NewParent: bucket, NewName: "page"})
	at(moved, &fs.Rename{Parent: bucket, Name: "next", NewParent: bucket, NewName: "site"})
	for _, key := range []string{"bkt/page", "bkt/site/page"} {
		w.want("200", "GET", key, "", "If-Modified-Since", date(seen))
		for _, valid := range []int64{written, moved + 1} {
			w.want("304", "GET", key, "", "If-Modified-Since", date(valid))
			w.want("200", "GET", key, "", "If-Unmodified-Since", date(valid))
		}
	}
	w.want("412 PreconditionFailed", "GET", "bkt/page", "", "If-Unmodified-Since", date(seen))
}
