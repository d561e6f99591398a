package placement

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// TestBusyLeaderBlamesNoDisk keeps reports waiting for longer than they are valid.
func TestBusyLeaderBlamesNoDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(t.Context(), nil, Config{ReportTTL: 10 * time.Second})
		p.Report([]fs.ServerStatus{{ID: 1, Capacity: 2, Free: 1}})
		expect := func(when string, failed bool) {
			t.Helper()
			if st := p.Status(1); (st.Failed != "") != failed {
				t.Fatalf("%s, the failure of the disk is %q", when, st.Failed)
			}
		}

		time.Sleep(time.Second)
		validation := p.Pause()
		time.Sleep(40 * time.Second)
		write := p.Pause()
		time.Sleep(40 * time.Second)
		expect("during a long Tx", false)
		p.Resume(validation)
		time.Sleep(40 * time.Second)
		p.Resume(write)
		time.Sleep(8 * time.Second)
		expect("after it", false)

		for range 20 {
			began := p.Pause()
			time.Sleep(100 * time.Millisecond)
			p.Resume(began)
		}
		expect("after 11 s of silence, among short Txs", true)
	})
}
