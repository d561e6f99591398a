package chargeback

import (
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

const (
	rawHeader  = "hour,owner,folder,changes,written,byte_seconds,downloaded,uploaded,requests,cpu_microseconds\n"
	billHeader = ",owner,folder,amount,changes,written_bytes,byte_hours,downloaded_bytes,uploaded_bytes,requests,cpu_seconds\n"
)

// An office runs the function at times of its choice.
type office struct {
	*waketest.World
	t   *testing.T
	now time.Time
}

func newOffice(t *testing.T, start string, files map[string]string) *office {
	o := &office{World: waketest.New(t, nil), t: t}
	o.now, _ = time.Parse(time.DateTime, start)
	clock := func() time.Time { return o.now }
	o.Host = waketest.NewHost(files, clock)
	o.Context = wake.NewContext(o.Host, wake.Invocation{Budget: waketest.Budget, Now: clock})
	return o
}

func (o *office) handle(after time.Duration, events ...wake.Event) {
	o.t.Helper()
	o.now = o.now.Add(after)
	for i := range events {
		events[i].Time = o.now
	}
	if err := HandleBatch(o.Context, events); err != nil {
		o.t.Fatal(err)
	}
}

func (o *office) want(file, content string) {
	o.t.Helper()
	if got := o.Read("/chargeback/" + file); got != content {
		o.t.Errorf("%s has\n%swant\n%s", file, got, content)
	}
}

var scheduled = wake.Event{Type: wake.Every}

func TestBills(t *testing.T) {
	o := newOffice(t, "2026-01-31 22:30:00", nil)
	o.Host.Measured = []wake.Usage{{Owner: 7, Folder: "/a", Stored: 730e9}}
	o.handle(0, scheduled)

	hour := o.now.Truncate(time.Hour)
	o.Host.Used = map[time.Time][]wake.Usage{hour: {
		{Owner: 7, Folder: "/a", Service: wake.ServiceS3, Requests: 600, Sent: 2e9, Received: 5},
		{Owner: 7, Folder: "/a", Service: wake.ServiceConsole, Requests: 400, Sent: 1e9},
		{Owner: 7, Folder: "/a", Service: wake.ServiceFunctions, Requests: 9, CPU: 90 * time.Second},
		{Owner: 7, Folder: "/a", Service: wake.ServiceFiles, Written: 5},
	}}
	change := wake.Event{Type: wake.Close, Path: "/a/b/file", UID: 7}
	o.handle(time.Minute, change)
	o.handle(time.Minute, change)

	// The function does not run for hours, in which the month ends. The new size counts from then
	// on.
	o.Host.Measured[0].Stored = 1
	o.handle(148*time.Minute, scheduled)
	o.handle(0, scheduled)
	o.handle(time.Hour, scheduled)

	o.want("2026-01-31.csv", rawHeader+
		"22,7,/a,2,5,1314000000000000,3000000000,5,1000,90000000\n23,7,/a,0,0,2628000000000000,0,0,0,0\n")
	const january = ",7,/a,0.0660,2,5,1095000000000,3000000000,5,1000,90\n"
	o.want("2026-01-days.csv", "day"+billHeader+"2026-01-31"+january)
	o.want("2026-01.csv", "month"+billHeader+"2026-01"+january)
	o.want("2026-02.csv", "month"+billHeader+"2026-02,7,/a,0.0200,0,0,730000000001,0,0,0,0\n")
	if info, err := o.Stat("/chargeback/2026-02.csv"); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the bill is not private: %v, %v", info, err)
	}
}

// The files are those of release 0.7.0.
func TestUpgradeKeepsThePast(t *testing.T) {
	const header = "hour,owner,folder,changes,written,byte_seconds\n"
	o := newOffice(t, "2026-02-02 04:00:00", map[string]string{
		"/chargeback/2026-01-05.csv":     header + "10,7,/a,1,100,7200\n",
		"/chargeback/2026-02-01.csv":     header + "10,7,/a,1,10,3600\n",
		"/chargeback/2026-02-02.csv":     header + "00,7,/a,0,0,3600\n03,7,/a,3,30,1800\n",
		"/chargeback/state/stored":       "2026-02-02T03:30:00Z\n1 7,/a\n",
		"/chargeback/state/files/012/12": "1 7,/a",
	})
	o.handle(0, scheduled)

	o.want("2026-01-05.csv", header+"10,7,/a,1,100,7200\n")
	o.want("2026-02-02.csv", rawHeader+"00,7,/a,0,0,3600,0,0,0,0\n03,7,/a,3,30,3600,0,0,0,0\n")
	o.want("2026-01.csv", "month"+billHeader+"2026-01,7,/a,0.0000,1,100,2,0,0,0,0\n")
	o.want("2026-02.csv", "month"+billHeader+"2026-02,7,/a,0.0000,4,40,3,0,0,0,0\n")
	if o.Exists("/chargeback/state/files/012") {
		t.Error("the old notes stay")
	}
}

func TestOddNames(t *testing.T) {
	o := newOffice(t, "2026-01-02 03:00:00", nil)
	for _, folder := range []string{"/a,b", "/a;=1+1", "/line\n03,break", `/"`} {
		o.Host.Measured = append(o.Host.Measured, wake.Usage{Folder: folder, Stored: 1})
	}
	o.handle(0, scheduled)
	o.handle(30*time.Minute, scheduled)
	o.handle(30*time.Minute, scheduled)

	want := "month" + billHeader
	for _, folder := range []string{`"/"""`, `"/a,b"`, "/a?=1+1", `"/line?03,break"`} {
		want += "2026-01,0," + folder + ",0.0000,0,0,1,0,0,0,0\n"
	}
	o.want("2026-01.csv", want)
}

func TestBillSuitsSpreadsheets(t *testing.T) {
	o := newOffice(t, "2026-01-02 03:00:00", nil)
	o.Host.Measured = []wake.Usage{{Folder: "/Müller", Stored: 1}}
	o.handle(0, scheduled)
	o.handle(20*time.Minute, scheduled)
	o.want("2026-01.csv", "\ufeffmonth"+billHeader+"2026-01,0,/Müller,0.0000,0,0,0.3333,0,0,0,0\n")

	o.handle(24*time.Hour, scheduled)
	o.handle(time.Hour, scheduled) // it reads the first day from the bill
	o.want("2026-01.csv", "\ufeffmonth"+billHeader+"2026-01,0,/Müller,0.0000,0,0,25.3333,0,0,0,0\n")
}

func TestCorruptState(t *testing.T) {
	for name, content := range map[string]string{
		"state/stored":     "2026-01-02T02:00:00Z\nmuch 7,/a\n",
		"2026-01-02.csv":   rawHeader + "03,7,/a,many\n",
		"2026-01-days.csv": "day\n2026-01-01\n",
	} {
		o := newOffice(t, "2026-01-02 03:00:00", map[string]string{"/chargeback/" + name: content})
		o.Host.Used = map[time.Time][]wake.Usage{o.now: {{Folder: "/a", Requests: 1}}}
		if err := HandleBatch(o.Context, []wake.Event{scheduled}); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
