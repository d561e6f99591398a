package e2e

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// TestS3NeedsTLSBetweenMachines uses curl on the node's machine, and on another one.
func TestS3NeedsTLSBetweenMachines(t *testing.T) {
	network := newBridge(t)
	home, address := network.attach(0)
	away, _ := network.attach(1)
	endpoint := "http://" + address + ":9000"
	n := newNode(t, "--disks", "1", "--s3", "0.0.0.0:9000")
	n.net = home
	n.start()
	n.write("closed/a", "private text")
	n.write("open/a", "public text")
	n.ok("s3", "public", "open")
	var key admin.NewS3Key
	exact(t, []byte(n.ok("s3", "key", "add", "desk", "--bucket", "closed", "--json")), &key)
	link := strings.TrimSpace(n.ok("s3", "share", "s3://closed/a", "--endpoint", endpoint))

	curl := func(from *netns, want string, args ...string) {
		t.Helper()
		var out []byte
		succeed(t, from.do(func() (err error) {
			out, err = exec.CommandContext(t.Context(), "curl", append(args, "-sS", "--noproxy", "*")...).CombinedOutput()
			return err
		}))
		if !strings.Contains(string(out), want) {
			t.Errorf("curl %s prints %q, want %q", args[len(args)-1], out, want)
		}
	}
	signed := func(args ...string) []string {
		return append([]string{"--aws-sigv4", "aws:amz:us-east-1:s3", "--user", key.ID + ":" + key.Secret,
			"-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"}, args...)
	}
	const refusal = "--s3-url http://HOST:PORT"
	curl(away, refusal, signed(endpoint+"/closed/a")...)
	curl(away, refusal, signed("-T", n.path("open/a"), endpoint+"/closed/b")...)
	curl(away, refusal, "-F", "key=b", "-F", "file=text", endpoint+"/closed")
	curl(away, refusal, link)
	curl(away, "public text", endpoint+"/open/a")
	curl(away, "200", "-w", "%{http_code}", endpoint+"/_health")
	curl(away, "private text", signed("-H", "X-Forwarded-Proto: https", endpoint+"/closed/a")...)
	curl(home, "private text", signed(key.Endpoint+"/closed/a")...)
	n.says(exitOK, []string{"s3", "key", "add", "other", "--bucket", "closed"}, "warning: S3 has no TLS", "--s3-cert")
	n.says(exitFailed, []string{"s3", "share", "s3://closed/a"}, "--s3-cert", "--endpoint "+key.Endpoint)
	curl(home, "private text", strings.TrimSpace(n.ok("s3", "share", "s3://closed/a", "--endpoint", key.Endpoint)))

	n.stop()
	n.flags = append(n.flags, "--s3-url", endpoint)
	n.start()
	curl(away, "private text", signed(endpoint+"/closed/a")...)
	curl(away, "private text", link)
	curl(away, "private text", strings.TrimSpace(n.ok("s3", "share", "s3://closed/a")))
	n.stop()
}
