package send

import (
	"encoding/xml"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// centre is a bucket that records each file that appears in it.
type centre struct {
	open      map[string]*upload // by ID
	completed map[string]bool
	arrived   map[string][]string // the contents of each key, in order
	started   int
	mostOpen  int
	received  int  // bytes of parts
	quota     int  // bytes of parts that it holds at once, if not 0
	isWakefs  bool // it takes small parts
}

type upload struct {
	key   string
	small bool
	parts map[int]string
}

func respond(status int, root, content string) wake.Response {
	return wake.Response{Status: status, Body: fmt.Appendf(nil, "<%s>%s</%[1]s>", root, content)}
}

func tagOf(part string) string { return fmt.Sprint(crc32.ChecksumIEEE([]byte(part))) }

// join returns the content that a request for completion asks for, or the code of its refusal.
func (u *upload) join(r wake.Request) (content, code string) {
	var chosen struct{ Part []part }
	if xml.Unmarshal(r.Body, &chosen) != nil || len(chosen.Part) == 0 {
		return "", "MalformedXML"
	}

	var joined strings.Builder
	for i, p := range chosen.Part {
		data, ok := u.parts[p.PartNumber]
		switch {
		case !ok || p.ETag != tagOf(data):
			return "", "InvalidPart"
		case len(data) < minPart && i < len(chosen.Part)-1 && !u.small:
			return "", "EntityTooSmall"
		}
		joined.WriteString(data)
	}
	if u.small && r.Header["x-amz-mp-object-size"] != fmt.Sprint(joined.Len()) {
		return "", "InvalidRequest"
	}
	return joined.String(), ""
}

func (c *centre) held() (bytes int) {
	for _, u := range c.open {
		for _, part := range u.parts {
			bytes += len(part)
		}
	}
	return bytes
}

func (c *centre) serve(r wake.Request) wake.Response {
	target, _ := url.Parse(r.URL)
	query := target.Query()
	id := query.Get("uploadId")
	u := c.open[id]
	switch {
	case id == "" && r.Method == "POST":
		c.started++
		id = fmt.Sprintf("%06d", c.started)
		small := c.isWakefs && r.Header["x-wakefs-small-parts"] == "true"
		c.open[id] = &upload{key: strings.TrimPrefix(target.Path, "/inbox/"), small: small, parts: map[int]string{}}
		c.mostOpen = max(c.mostOpen, len(c.open))
		res := respond(200, "InitiateMultipartUploadResult", "<UploadId>"+id+"</UploadId>")
		if small {
			res.Header = map[string]string{smallPartsHeader: "true"}
		}
		return res
	case id == "":
		var list []string
		for id, u := range c.open {
			if u.key == query.Get("prefix") {
				key := url.QueryEscape(u.key)
				list = append(list, "<Upload><Key>"+key+"</Key><UploadId>"+id+"</UploadId></Upload>")
			}
		}
		slices.Sort(list)
		return respond(200, "ListMultipartUploadsResult", strings.Join(list, ""))
	case c.completed[id] && r.Method == "POST":
		return respond(200, "CompleteMultipartUploadResult", "")
	case u == nil:
		return respond(404, "Error", "<Code>NoSuchUpload</Code>")
	case r.Method == "DELETE":
		delete(c.open, id)
		return wake.Response{Status: 204}
	case r.Method == "PUT" && c.quota > 0 && c.held()+len(r.Body) > c.quota:
		return respond(403, "Error", "<Code>QuotaExceeded</Code>")
	case r.Method == "PUT":
		number, _ := strconv.Atoi(query.Get("partNumber"))
		u.parts[number] = string(r.Body)
		c.received += len(r.Body)
		return wake.Response{Status: 200, Header: map[string]string{"Etag": tagOf(u.parts[number])}}
	case r.Method == "POST":
		content, code := u.join(r)
		if code != "" {
			return respond(400, "Error", "<Code>"+code+"</Code>")
		}
		c.arrived[u.key] = append(c.arrived[u.key], content)
		c.completed[id] = true
		delete(c.open, id)
		return respond(200, "CompleteMultipartUploadResult", "")
	}
	after, _ := strconv.Atoi(query.Get("part-number-marker"))
	for _, n := range slices.Sorted(maps.Keys(u.parts)) {
		if n > after {
			const element = "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag><Size>%d</Size></Part>"
			listed := fmt.Sprintf(element, n, tagOf(u.parts[n]), len(u.parts[n]))
			return respond(200, "ListPartsResult", listed+"<IsTruncated>true</IsTruncated>")
		}
	}
	return respond(200, "ListPartsResult", "")
}

// site is a file system with a queue of events and a clock. Unlike a node, it does not take back
// the changes of a failed call.
type site struct {
	*waketest.World
	centre
	t      *testing.T
	budget wake.Budget
	now    time.Time
	queue  []wake.Event
	failed []error
}

func newSite(t *testing.T, mode string) *site {
	before := Mode
	t.Cleanup(func() { Mode = before })
	Mode = mode
	Bucket = "https://centre.example.com/inbox/"
	s := &site{World: waketest.New(t, nil), t: t, budget: waketest.Budget, now: waketest.Time}
	s.centre = centre{
		open: map[string]*upload{}, completed: map[string]bool{}, arrived: map[string][]string{},
	}
	s.Host.Secrets = map[string]string{KeyID: "an ID", Key: "a key"}
	s.Host.Serve = s.pass
	return s
}

func (s *site) pass(r wake.Request) (wake.Response, error) { return s.serve(r), nil }

// at lets fault handle the nth request from now on.
func (s *site) at(n int, fault func(wake.Request) (wake.Response, error)) {
	s.t.Cleanup(func() {
		if n > 0 {
			s.t.Error("there were too few requests for the fault")
		}
	})
	s.Host.Serve = func(r wake.Request) (wake.Response, error) {
		n--
		if n == 0 {
			return fault(r)
		}
		return s.pass(r)
	}
}

func (s *site) put(name, content string) {
	s.Write(In+"/"+name, content)
	s.queue = append(s.queue, s.Arrive(In+"/"+name))
}

// waker is a Host that queues an event for each ticket that is written.
type waker struct {
	*waketest.Host
	s *site
}

func (w waker) SetAttr(name string, change wake.Change) error {
	if strings.Contains(name, ".tickets/") && change.Mode != nil {
		w.s.queue = append(w.s.queue, w.s.Arrive(name))
	}
	return w.Host.SetAttr(name, change)
}

// step handles the first event.
func (s *site) step() {
	e := s.queue[0]
	s.queue = s.queue[1:]
	c := wake.NewContext(waker{s.Host, s}, wake.Invocation{
		Trigger: "test", Budget: s.budget, Started: s.now, Now: func() time.Time { return s.now },
	})
	steps := s.Host.Steps
	err := Handle(c, e)
	if s.Host.Steps > steps {
		s.queue = append(s.queue, e)
	}
	if retry, ok := errors.AsType[*wake.RetryError](err); ok {
		s.now = s.now.Add(retry.After)
		s.queue = append(s.queue, e)
	} else if err != nil {
		s.failed = append(s.failed, err)
	}
	if left := c.Left(); left.Read == 0 || left.Write == 0 {
		s.t.Error("a call has used up its budget")
	}
}

// drain handles all events, which must leave no upload and no ticket.
func (s *site) drain() {
	s.t.Helper()
	for calls := 0; len(s.queue) > 0; calls++ {
		if calls > 10_000 {
			s.t.Fatal("the events do not end")
		}
		s.step()
	}
	tickets, _ := s.Glob(State + "/*.tickets/*/*")
	if len(s.open)+len(tickets)+len(s.failed) > 0 {
		s.t.Errorf("%d open uploads, tickets %q, errors %v", len(s.open), tickets, s.failed)
	}
}

func (s *site) want(key string, contents ...string) {
	s.t.Helper()
	if got := s.arrived[key]; !slices.Equal(got, contents) {
		s.t.Errorf("%q arrived as %.8q, want %.8q", key, got, contents)
	}
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// eachRequest runs a test for each of the requests that a small and a large file take.
func eachRequest(t *testing.T, name string, test func(s *site, n int, content string)) {
	for size, requests := range map[int]int{1: 4, minPart + 1: 6} {
		for n := 1; n <= requests; n++ {
			t.Run(fmt.Sprintf("%s/%d bytes/request %d", name, size, n), func(t *testing.T) {
				s := newSite(t, "move")
				content := strings.Repeat("1", size)
				s.put("f", content)
				test(s, n, content)
				if s.Exists(In + "/f") {
					t.Error("the file was not removed")
				}
			})
		}
	}
}

func TestBadLink(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}
	for name, fault := range map[string]func(*site, wake.Request) (wake.Response, error){
		"lost response, and uploads expire": func(s *site, r wake.Request) (wake.Response, error) {
			s.serve(r)
			clear(s.open)
			return wake.Response{}, io.EOF
		},
		"login page": func(*site, wake.Request) (wake.Response, error) {
			return respond(200, "html", "Please log in"), nil
		},
	} {
		eachRequest(t, name, func(s *site, n int, content string) {
			s.at(n, func(r wake.Request) (wake.Response, error) { return fault(s, r) })
			s.drain()
			s.want("f", content)
		})
	}
}

func TestChangeWhileSending(t *testing.T) {
	eachRequest(t, "in time", func(s *site, n int, old string) {
		changed := strings.Repeat("2", len(old))
		var before []string
		s.at(n, func(r wake.Request) (wake.Response, error) {
			res := s.serve(r)
			before = slices.Repeat([]string{old}, len(s.arrived))
			s.put("f", changed)
			return res, nil
		})
		s.drain()
		s.want("f", append(before, changed)...)
	})
	eachRequest(t, "delayed", func(s *site, n int, _ string) {
		var delayed wake.Request
		s.at(n, func(r wake.Request) (wake.Response, error) {
			delayed = r
			s.put("f", "newer")
			return wake.Response{}, io.EOF
		})
		s.drain()
		s.serve(delayed)
		s.want("f", "newer")
	})
}

func TestRenamedOrRemoved(t *testing.T) {
	s := newSite(t, "move")
	s.put("renamed", "1")
	s.put("removed", "2")
	s.step()
	s.step()
	s.must(s.Remove(In + "/removed"))
	s.must(s.Rename(In+"/renamed", In+"/new"))
	s.queue = append(s.queue, s.Arrive(In+"/new"))
	s.drain()
	s.want("renamed")
	s.want("removed")
	s.want("new", "1")
}

func TestCopySendsEachVersionOnce(t *testing.T) {
	const name = "a b/ü+&%41#?"
	s := newSite(t, "copy")
	for _, content := range []string{"", "full"} {
		s.put(name, content)
		for range 2 {
			s.must(s.Chmod(In+"/"+name, 0o444))
			s.queue = append(s.queue, s.Arrive(In+"/"+name))
			s.drain()
		}
	}
	s.must(s.Remove(In + "/" + name))
	s.queue = append(s.queue, s.Event(wake.Remove, In+"/"+name))
	s.drain()
	s.want(name, "", "full")
	if left := s.Files(); len(left) > 0 {
		t.Errorf("left %q", slices.Collect(maps.Keys(left)))
	}
}

// The centre of the tests has the files of the bucket other under /other/.
func TestNewDestination(t *testing.T) {
	t.Cleanup(func() { Prefix = "" })
	for key, redirect := range map[string]func(){
		"/other/f": func() { Bucket = "https://centre.example.com/other/" },
		"other/f":  func() { Prefix = "other" },
	} {
		for steps := 1; steps <= 2; steps++ { // under way, and delivered
			Prefix = ""
			s := newSite(t, "copy")
			s.put("f", "content")
			for range steps {
				s.step()
			}
			clear(s.arrived)
			redirect()
			Mode = "move"
			s.queue = append(s.queue, s.Arrive(In+"/f"))
			for len(s.queue) > 0 {
				s.step()
			}
			s.want(key, "content")
			if len(s.arrived) != 1 || s.Exists(In+"/f") {
				t.Errorf("after %d steps, %q arrived, with the errors %v", steps, s.arrived, s.failed)
			}
		}
	}
}

func TestFileThatIsPutBackIsSentAgain(t *testing.T) {
	s := newSite(t, "copy")
	s.put("f", "good")
	s.drain()
	s.must(s.Rename(In+"/f", "/aside"))
	s.put("f", "bad")
	s.step()
	s.at(1, func(r wake.Request) (wake.Response, error) {
		s.serve(r)
		return wake.Response{}, errors.New("the link is down")
	})
	s.step()
	s.must(s.Rename("/aside", In+"/f"))
	s.queue = append(s.queue, s.Arrive(In+"/f"))
	s.drain()
	s.want("f", "good", "bad", "good")
}

func TestRecordOfAnotherFileSystem(t *testing.T) {
	lost := newSite(t, "copy")
	lost.put("f", "old")
	lost.drain()
	s := newSite(t, "move")
	s.put("f", "changed") // with the same inode number and version
	for name, content := range lost.Files() {
		if strings.HasPrefix(name, State) {
			s.Write(name, content)
		}
	}
	s.drain()
	s.want("f", "changed")
}

func TestNewStateTakesOverWaitingFiles(t *testing.T) {
	before := State
	t.Cleanup(func() { State = before })
	for _, mode := range []string{"copy", "move"} {
		State = before
		s := newSite(t, mode)
		s.put("f", "content")
		s.step()
		old := s.queue[0]

		State = "/elsewhere"
		s.drain()
		s.want("f", "content")

		s.queue = append(s.queue, old)
		s.drain()
		s.want("f", "content")
	}
}

func TestNewInNamesTheFilesLeftBehind(t *testing.T) {
	before := In
	t.Cleanup(func() { In = before })
	s := newSite(t, "move")
	s.put("begun", "content")
	s.step()
	s.put("waiting", "content")

	In = "/other"
	s.step()
	s.step()
	for _, name := range []string{"/send/begun", "/send/waiting"} {
		if !strings.Contains(fmt.Sprint(s.failed), name) {
			t.Errorf("no error names %s: %v", name, s.failed)
		}
	}
}

func TestRecordWithoutDestination(t *testing.T) {
	s := newSite(t, "copy")
	s.put("f", "content")
	s.drain()
	records, err := s.Glob(State + "/*.sent/*/*")
	s.must(err)
	info, err := s.Stat(In + "/f")
	s.must(err)
	s.Write(records[0], versionOf(info))
	s.queue = append(s.queue, s.Arrive(In+"/f"))
	s.drain()
	s.want("f", "content")
	Mode = "move"
	s.queue = append(s.queue, s.Arrive(In+"/f"))
	s.drain()
	s.want("f", "content", "content")
}

func TestLargerThanTheBudget(t *testing.T) {
	s := newSite(t, "copy")
	s.budget.Read = 12 << 20
	content := strings.Repeat("abc", minPart)
	s.put("f", content)
	s.drain()
	s.want("f", content)
	if s.received != len(content) {
		t.Errorf("sent %d bytes for %d", s.received, len(content))
	}
}

// The first parts of three files fill the quota, which has room for any one of them.
func TestFilesTakeTurnsInAQuota(t *testing.T) {
	s := newSite(t, "move")
	s.budget.Read = 12 << 20 // a part for each call
	s.quota = 3 * minPart
	content := strings.Repeat("x", minPart+1)
	names := []string{"a", "b", "c"}
	for _, name := range names {
		s.put(name, content)
	}
	s.drain()
	for _, name := range names {
		s.want(name, content)
	}
}

func TestFullCentreGetsNoPartAgainAndAgain(t *testing.T) {
	s := newSite(t, "move")
	s.budget.Read = 12 << 20
	s.quota = minPart
	content := strings.Repeat("x", minPart+1)
	s.put("b", content)
	s.put("a", content)
	for range 50 {
		s.step()
	}
	if s.received != 2*minPart {
		t.Errorf("sent %d bytes, want one part of each file", s.received)
	}
	s.quota = 0
	s.drain()
	s.want("a", content)
	s.want("b", content)
}

func TestBacklogAfterDaysOffline(t *testing.T) {
	const files = 2000
	s := newSite(t, "move")
	s.Host.Serve = func(wake.Request) (wake.Response, error) { return wake.Response{}, io.EOF }
	for i := range files {
		s.put(fmt.Sprint(i), fmt.Sprint("content ", i))
	}
	for s.now.Sub(waketest.Time) < 10*24*time.Hour {
		s.step()
	}
	s.Host.Serve = s.pass
	s.drain()
	for i := range files {
		s.want(fmt.Sprint(i), fmt.Sprint("content ", i))
	}
	if s.mostOpen > 200 {
		t.Errorf("%d uploads were open at once", s.mostOpen)
	}
}

func TestRefusedFilesStay(t *testing.T) {
	long := strings.Repeat("folder/", 150) + "f"
	for name, reason := range map[string]string{
		"\xff": "UTF-8", "a\nb": "control", `a\b`: "backslash", long: "1024",
		"\uffff": "XML", "f": "AccessDenied",
	} {
		s := newSite(t, "move")
		s.Host.Serve = func(wake.Request) (wake.Response, error) {
			return respond(403, "Error", "<Code>AccessDenied</Code>"), nil
		}
		s.put(name, "x")
		s.step()
		said := s.Host.Rejected[In+"/"+name]
		if name == "f" { // the fault is not the file's
			said = fmt.Sprint(s.failed)
		}
		if !strings.Contains(said, reason) || !s.Exists(In+"/"+name) {
			t.Errorf("%.20q: %v, rejected %q", name, s.failed, s.Host.Rejected)
		}
	}
}

func noise(size int) string {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // it cannot fail
	return string(data)
}

// dropEvery lets the link carry so many bytes of parts, and then be down for a while. It returns
// the requests that were cut.
func (s *site) dropEvery(bytes int, down time.Duration) *[]wake.Request {
	left, back := bytes, s.now
	cut := new([]wake.Request)
	s.Host.Serve = func(r wake.Request) (wake.Response, error) {
		if s.now.Before(back) {
			return wake.Response{}, io.EOF
		}
		if r.Method == "PUT" {
			left -= len(r.Body)
		}
		if left >= 0 {
			return s.pass(r)
		}
		if len(*cut) == 40 {
			s.t.Fatalf("after 40 cuts, the centre has got %d bytes", s.received)
		}
		left = bytes
		back = s.now.Add(down)
		*cut = append(*cut, r)
		return wake.Response{}, io.EOF
	}
	return cut
}

func TestLinkThatDropsEveryFewSeconds(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}
	for size, carried := range map[int]int{100_000: 20_000, 1_000_000: 60_000, minPart + 1: 2_000_000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			s := newSite(t, "move")
			s.isWakefs = true
			cut := s.dropEvery(carried, 3*time.Second)
			content := noise(size)
			s.put("f", content)
			s.drain()
			s.want("f", content)

			if len(*cut) > 2*size/carried+1 || s.received != size {
				t.Errorf("after %d cuts, the centre has got %d bytes", len(*cut), s.received)
			}
			if took := s.now.Sub(waketest.Time); took > time.Duration(len(*cut))*5*time.Second {
				t.Errorf("%d cuts of three seconds took %v", len(*cut), took)
			}
		})
	}
}

// The parts that seemed cut arrive later, and replace smaller ones with the same numbers.
func TestDelayedPartsShiftNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}
	for steps := 3; steps < 8; steps++ {
		s := newSite(t, "move")
		s.isWakefs = true
		cut := s.dropEvery(60_000, 0)
		content := noise(400_000)
		s.put("f", content)
		for range steps {
			s.step()
		}
		for _, r := range (*cut)[1:] { // the first has the whole file
			s.serve(r)
		}
		s.drain()
		s.want("f", content)
	}
}

func TestGoodLinkGetsLargeParts(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}
	s := newSite(t, "move")
	s.isWakefs = true
	requests := 0
	s.Host.Serve = func(r wake.Request) (wake.Response, error) {
		requests++
		return s.pass(r)
	}
	content := noise(minPart + 1)
	s.put("f", content)
	s.drain()
	s.want("f", content)
	if requests != 6 {
		t.Errorf("it took %d requests", requests)
	}
}
