package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// TestMetrics checks that a function's activity appears in the metrics and in `function list`.
func TestMetrics(t *testing.T) {
	n := startNode(t, "--metrics", "127.0.0.1:0")
	n.deploy("upper", upperScript)
	n.write("inbox/a.txt", "x")
	n.expect("outbox/a.txt", "X")
	makePointForMetrics(t, n)

	_, url, ok := strings.Cut(n.log.String(), "metrics")
	if !ok {
		t.Fatalf("the node does not print its metrics address:\n%s", n.log.String())
	}
	url = strings.Fields(url)[0]
	served := ""
	n.eventually("the metrics", func() error {
		res, err := http.Get(url)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		b, err := io.ReadAll(res.Body)
		if err == nil && res.StatusCode != http.StatusOK { // for example, a duplicate metric
			err = errors.New(res.Status)
		}
		if err != nil {
			return fmt.Errorf("%w: %s", err, b)
		}
		for _, want := range []string{
			`wakefs_trigger_info{state="live",trigger="upper",`, `wakefs_trigger_done_total{trigger="upper"} 1`,
			`wakefs_trigger_calls_total{result="done",trigger="upper"} 1`,
			`wakefs_trigger_written_bytes_total{trigger="upper"} 1`, `wakefs_trigger_call_seconds_count{trigger="upper"} 1`,
			`wakefs_mount_request_seconds_count{op="create"} `, `wakefs_disk_failed{disk="`,
			`wakefs_offsite_info{state="on"} 1`, `wakefs_offsite_interval_seconds 900`, `wakefs_offsite_point_age_seconds `,
		} {
			if !strings.Contains(string(b), want) {
				return fmt.Errorf("no %s in\n%s", want, b)
			}
		}
		served = string(b)
		return nil
	})
	compareMetrics(t, served)
	checkMonitoring(t, served)
	list := n.ok("function", "list")
	if !strings.Contains(list, "RATE") || !strings.Contains(list, "s ") || !strings.Contains(list, "/s") {
		t.Errorf("the list has no pace:\n%s", list)
	}
	n.stop()
}

// makePointForMetrics gives a node an off-site copy, without which it lacks some of the metrics
// that the alerts use.
func makePointForMetrics(t *testing.T, n *testNode) {
	t.Helper()
	bucket := startNode(t, "--disks", "1", "--s3", "127.0.0.1:0")
	bucket.write("copy/keep", "")
	var key admin.NewS3Key
	if err := json.Unmarshal([]byte(bucket.ok("s3", "key", "add", "site", "--bucket", "copy", "--json")), &key); err != nil {
		t.Fatal(err)
	}
	socket := admin.Dial(admin.Socket(n.data))
	defer socket.Close()
	q := admin.OffsiteRequest{Recovery: admin.Recovery{URL: key.Endpoint + "/copy/site", KeyID: key.ID, Secret: key.Secret}}
	if _, err := admin.Call[admin.Recovery](t.Context(), socket, "offsite.set", q); err != nil {
		t.Fatal(err)
	}
	n.ok("offsite", "sync")
}
