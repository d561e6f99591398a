package admin

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/trust"
)

var rewrite = flag.Bool("rewrite", false, "write testdata from what is printed now")

var at = time.Date(2026, 1, 2, 3, 4, 5, 600_000_000, time.UTC)

// outputs returns an example of each output, by the command that prints it.
func outputs() map[string]any {
	function := Function{
		Name: "thumbnail", Version: "6a80c0b513", State: StateLive, Refused: "thumbnail.go:3:1: expected declaration",
		On:    List[string]{"arrive /photos/**"},
		Owner: 1000, Deployed: at, DeployedAt: at, Queued: 9, Done: 5, Failed: 2, Dead: 1, Backlog: 3,
		LimitedUntil: at.Add(time.Minute),
		Strays:       []Stray{{Path: "/photos/A.JPG", Cause: "other-case", Arrived: at}}, MoreStrays: true,
		Pace: &Pace{funcapi.Pace{
			Rate: 0.5, Calls: 6, P50: 2 * time.Millisecond, P99: 30 * time.Millisecond, Wake50: 40 * time.Microsecond,
			Wake99: time.Second,
			Used: funcapi.Used{
				Calls: map[string]uint64{"done": 5, "dead": 1}, CPU: 1500 * time.Millisecond, Wall: 2 * time.Second,
				Woken: 6, Wake: time.Second, Read: 4096, Written: 512, Ops: 30, Conflicts: 1, ReadNear: 3072, ReadFar: 1024,
			},
			Last: "done", LastAt: at,
		}},
	}
	letter := Invocation{Invocation: fs.Invocation{
		ID: 17, Trigger: "thumbnail", Attempt: 5, Error: "no such file", Dead: true,
		Event: fs.Event{
			Type: fs.EventRename, Path: "/photos/b.jpg", OldPath: "/photos/a.jpg", Ino: 7, Mode: fs.ModeRegular | 0o644,
			Version: 3, Size: 2048, UID: 1000, GID: 1000, Time: at.UnixNano(),
		},
	}}
	waiting := letter
	waiting.Since, waiting.Node = at.Add(2*time.Second), "box1"
	waiting.Dead, waiting.RetryAt, waiting.Event.Chain = false, at.Add(time.Second).UnixNano(), []string{"photosort"}
	done := funcapi.Entry{
		Time: at, Trigger: "thumbnail", Version: "6a80c0b513", Invocation: 17, Attempt: 1, Event: "arrive",
		Path: "/photos/a.jpg", Result: "done", Output: "256 x 128\n",
		Wall: 8 * time.Millisecond, CPU: 5 * time.Millisecond, Latency: 520 * time.Microsecond, Memory: 1 << 20,
		Read: 2048, Written: 512, Ops: 7,
		HTTP: []funcapi.HTTPCall{{
			Method: "POST", URL: "https://hooks.example.com/", Status: 200, Sent: 10, Received: 2,
			Took: 90 * time.Millisecond,
		}},
		Effects: []string{"create a.jpg", "write 512 bytes"},
		Wrote:   []string{"/photos/thumbs/a.jpg"}, Owner: new(uint32(1000)),
		Node: "box1", NodeID: "0c4a11d2", TakenOver: 1, ReadNear: 1024, ReadFar: 1024,
	}
	protection := Protection{
		Against: "node", Failures: 1, Target: Tolerance{Disks: 1, Nodes: 1}, Survives: Tolerance{Disks: 1},
		Critical: List[string]{"0c4a11d2"}, Below: 4000, ToMove: 4000, Stalled: true,
		Add: List[NewDisk]{{NodeID: "7be2f0a1", Node: "box2", Size: 5000}}, Capacity: 90000, Free: 8000,
	}
	return map[string]any{
		"function-allow": List[Grant]{{
			Right:    Right{Kind: GrantPath, Value: "/opt/venv", Target: "/opt/venv-2"},
			Function: "stats", By: "root (uid 0, pid 7654)", Time: at, Problem: "this node does not have /opt/venv",
		}},
		"protect": ProtectAnswer{Protection: protection, DryRun: true},
		"status": Status{
			Protection: &protection,
			Remarks:    List[Problem]{{Kind: RemarkNoZone, Node: "7be2f0a1", What: "node box2 has no zone", Advice: "start it with --zone"}},
			Problems: List[Problem]{{
				Kind: ProblemUnreachable, Node: "7be2f0a1", What: "node box2 (10.0.0.2:7400) is unreachable",
				Advice: "it is drained, so run `wakefs node remove 7be2f0a1`", Command: "wakefs node remove 7be2f0a1",
			}},
			Nodes:   List[Node]{{ID: "7be2f0a1", Name: "box2", State: NodeDrained, Metadata: MetaNone, Unresponsive: true}},
			Version: "0.1.0", Uptime: 90 * time.Second, Mount: "/mnt/wakefs", Leader: "1", Term: 2, Applied: 300,
			Inodes: 40, Used: 5000, Capacity: 90000, Free: 80000, Stripes: 6,
			Data: DataDir{Path: "/srv/wakefs", Free: 60000, Low: true},
			Disks: List[Disk]{{
				ID: 1, Path: "/disk1", Score: 100, Capacity: 30000, Free: 20000, Shards: 6, Live: 5000, Latency: 0.0015,
				Failed: "input/output error",
			}},
			Groups: List[Group]{{
				ID: 1, Scheme: "2+1", Members: List[uint32]{1, 2, 3}, Next: List[uint32]{1, 2, 4}, Writable: true,
			}}, Mounts: List[Mount]{{Name: "box2:/mnt/wakefs", State: MountSilent, Silent: 12, Wait: 0.9, Waited: 3.5}},
			RSS: 40 << 20, CPUIdle: 0.75, Goroutines: 90,
		},
		"fsck": CheckReport{Phase: "stripes", At: 6, Of: 6, Done: true, Inodes: 40, Stripes: 6, Shards: 18},
		"trigger-list": List[Function]{function, {
			Name: "new", State: StateRefused, Refused: "new.go:1:1: expected 'package'", Deployed: time.Unix(0, 0).UTC(),
		}},
		"trigger-show": FunctionDetail{
			Function: function, Budget: Budget{fs.Budget{
				CPU: int64(10 * time.Second), Wall: int64(time.Minute), Memory: 128 << 20, Read: 1 << 30,
				Write: 1 << 30, Ops: 100_000,
			}},
			When: List[string]{"order file"}, Next: at.Add(time.Hour), Script: "/triggers/thumbnail.go",
			Versions: List[Version]{{
				TriggerVersion: fs.TriggerVersion{Version: "6a80c0b513", Size: 448, Deployed: at.UnixNano()}, Saved: at,
			}},
			Files: map[string]string{"thumbnail.go": "package thumbnail\n"}, Recent: List[Entry]{{Entry: done}},
			Params: []funcapi.Param{{Name: "In", Type: "string", Kind: "folder", Default: "/photos", Value: "/a", Set: true}},
			Rights: []funcapi.ReviewLine{{What: "runs as", Text: "user 1000"}},
			Installed: &funcapi.Origin{Trusted: true, Differs: true, Lock: funcapi.Lock{
				Source: "https://example.com/t.git", Function: "thumbnail", Ref: "v1", Commit: "9f2c", SHA256: "5be1", Label: "ci",
			}},
		},
		"trigger-check": []Checked{{
			Name: "a", Script: "f/a.go", Errors: List[FileError]{{File: "f/a.go", Line: 3, Column: 1, Message: "undefined: x"}},
		}},
		"trigger-dead":    List[Invocation]{letter},
		"trigger-waiting": Waiting{Total: 3, Invocations: List[Invocation]{waiting}},
		"trigger-logs":    Entry{Entry: done},
		"trigger-run":     RunReport{Scanned: 9, Matched: 4, Queued: 3, Waiting: 1, Last: "/photos/d.jpg", Done: true},
		"trigger-test": Trial{
			Entry: done, Files: []TrialFile{{Path: "/photos/thumbs/a.jpg", Size: 512}, {Path: "/photos/old.jpg", Size: -1}},
		},
		"none": List[Invocation](nil),
		"s3-key-add": NewS3Key{Endpoint: "http://127.0.0.1:9000", S3Key: S3Key{
			Name: "camera", ID: "WK…", Secret: "…", UID: 1001, GIDs: []uint32{1001}, Buckets: []string{"photos"}, Created: at,
		}},
		"link-add": UploadLink{
			ID: "4kq7xw2m", Folder: "/inbox/acme", User: "ada", UID: 1001, State: LinkOpen, Created: at,
			Expires: at.Add(time.Hour), MaxBytes: 4096, MaxFiles: 10, URL: "https://example.com/drop/4kq7xw2m-…",
		},
		"secret-list": []funcapi.SecretInfo{{Name: "hook-token", Owner: 1000, Set: at}},
		"token": Token{Text: "wakefs1.…", Member: trust.Member{
			ID: "358706bc", Role: "mount", Created: at, Expires: at.Add(24 * time.Hour), Name: "laptop", Joined: at,
		}},
		"node-list": List[Node]{{
			ID: "0c4a11d2", Name: "box1", Addr: "10.0.0.1:7400", State: NodeDraining, Disks: 2, Failed: 1,
			Capacity: 90000, Free: 80000, Stored: 5000, Score: 88, Left: 6, Metadata: MetaLeads, Running: 3,
			Full: 1, Replica: ReplicaOK,
		}},
		"explain": List[Explained]{{
			ID: 4, Node: "box1", NodeID: "0c4a11d2", State: DiskFailed, Failed: "input/output error",
			Terms:    List[Term]{{Term: TermWorks, Help: "replace the disk"}, {Term: TermSilence, Worth: 1}},
			Capacity: 90000, Free: 80000, CPUIdle: 0.75, Latency: 0.0015, Queue: 0.5, Errors: 0.01, Silent: 1.5,
		}},
		"history": History{
			HistoryState: HistoryState{
				State: HistoryOn, GaveWay: at, Data: 5000, Reclaimable: 4000, Metadata: 900, UndoRecords: 3,
			},
			Every: 900, MinAge: 10, Named: 1, Automatic: 2, OldestSnapshot: at, OldestRecord: at,
			Largest: List[HistoryFile]{{Path: "/app/db.sqlite", Bytes: 4096}},
		},
		"history-forget": Forgotten{Path: "/app/key", Files: 1},
		"snapshot-list":  List[Snapshot]{{Name: "before", Path: "/.past/before", Taken: at}},
		"offsite-status": Offsite{
			State: OffsiteOn, URL: "https://s3.example.com/bucket/site", Every: 900, Keep: 86400, Point: "000042", PointAt: at,
			Error: "no route", Progress: &OffsiteProgress{"sending data", 1, 2}, RefillError: "no space", AwaitsNodes: 3,
		},
		"offsite-sync":   OffsiteSync{Point: "000042", Sent: 4096},
		"offsite-verify": OffsiteVerdict{OffsitePoint: OffsitePoint{Name: "000042", TakenAt: at, Inodes: 40, Bytes: 8192}},
		"version":        Build{Version: "0.1.0", Go: "go1.26.8", Platform: "linux/amd64"},
		"watch":          funcapi.EventOf(&waiting.Invocation),
	}
}

// TestJSON compares the output with testdata, which exposes any change of the format. The output
// must stay readable for other releases and for case-insensitive decoders.
func TestJSON(t *testing.T) {
	time.Local = time.UTC
	doc, err := os.ReadFile("JSON.md")
	if err != nil {
		t.Fatal(err)
	}
	for name, v := range outputs() {
		t.Run(name, func(t *testing.T) {
			var text bytes.Buffer
			e := json.NewEncoder(&text)
			e.SetIndent("", "  ")
			if err := e.Encode(v); err != nil {
				t.Fatal(err)
			}
			file := filepath.Join("testdata", name+".json")
			if *rewrite {
				if err := os.WriteFile(file, text.Bytes(), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if want, err := os.ReadFile(file); err != nil || !bytes.Equal(want, text.Bytes()) {
				t.Errorf("it prints\n%s\n%s has (%v)\n%s", &text, file, err, want)
			}
			back := reflect.New(reflect.TypeOf(v))
			if err := json.Unmarshal(text.Bytes(), back.Interface()); err != nil {
				t.Fatal(err)
			}
			again, err := json.MarshalIndent(back.Elem().Interface(), "", "  ")
			if err != nil || string(again)+"\n" != text.String() {
				t.Errorf("read and printed once more it is (%v)\n%s", err, again)
			}
			var plain any
			if err := json.Unmarshal(text.Bytes(), &plain); err != nil {
				t.Fatal(err)
			}
			sameInAnyCase(t, plain)
			for _, m := range regexp.MustCompile(`(?m)^ *"(\w+)": `).FindAllSubmatch(text.Bytes(), -1) {
				if !bytes.Contains(doc, append(append([]byte("`"), m[1]...), '`')) {
					t.Errorf("JSON.md does not have `%s`", m[1])
				}
			}
		})
	}
}

func sameInAnyCase(t *testing.T, v any) {
	switch v := v.(type) {
	case []any:
		for _, e := range v {
			sameInAnyCase(t, e)
		}
	case map[string]any:
		for k, e := range v {
			for other, value := range v {
				if strings.EqualFold(k, other) && !reflect.DeepEqual(e, value) {
					t.Errorf("%s is %v and %s is %v", k, e, other, value)
				}
			}
			sameInAnyCase(t, e)
		}
	}
}
