package e2e

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

const password = "correct horse"

// manualBlock returns the first example in a language below a heading of a page of the manual.
func manualBlock(t *testing.T, page, heading, lang string) string {
	blocks := guideBlocks(t, page)
	i := slices.IndexFunc(blocks, func(b docBlock) bool { return b.heading == heading && b.lang == lang })
	if i < 0 {
		t.Fatalf("%s has no %s in %q", page, lang, heading)
	}
	return blocks[i].text
}

func fileWith(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func (n *testNode) flag(name string) string { return n.flags[slices.Index(n.flags, name)+1] }

// A balanced is a browser behind a load balancer, which sends each request to the node it is told.
type balanced struct {
	t      *testing.T
	cookie string
}

// want sends a form, or without one a GET, and checks and returns the response.
func (b *balanced) want(n *testNode, path, form string, status int, text string) string {
	b.t.Helper()
	req, err := http.NewRequest("GET", "http://"+n.flag("--web")+path, strings.NewReader(form))
	if err != nil {
		b.t.Fatal(err)
	}
	if form != "" {
		req.Method = "POST"
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	req.Host, req.Close = "files.example.com", true
	req.Header.Set("X-Forwarded-Proto", "https")
	req.Header.Set("Cookie", b.cookie)
	res, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		b.t.Fatal(err)
	}
	defer res.Body.Close()
	page, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != status || !strings.Contains(string(page), text) {
		b.t.Fatalf("%s: %s (%v), want %d with %q\n%s", path, res.Status, err, status, text, page)
	}
	if cookies := res.Cookies(); len(cookies) > 0 {
		b.cookie = cookies[0].Name + "=" + cookies[0].Value
	}
	return string(page)
}

// TestUsersInACluster starts three nodes with the same first administrator and keys, and follows
// two logins through a failover, a removal, a restart and the loss of the quorum.
func TestUsersInACluster(t *testing.T) {
	t.Parallel()
	passwordFile := fileWith(t, "\ufeff"+password+"\r\n")
	const secret = "0123456789abcdef"
	keys := manualBlock(t, "CONSOLE.md", "The first administrator", "json")
	keysFile := fileWith(t, strings.NewReplacer("SECRET", secret, "ANOTHER", secret).Replace(keys))
	flags := func(more ...string) []string {
		return append(more, "--web", testkit.Addr(t), "--s3", testkit.Addr(t),
			"--first-admin-password-file", passwordFile, "--first-s3-keys-file", keysFile)
	}
	at := testkit.Addr(t)
	first := startNode(t, flags("--disks", "1", "--listen", at)...)
	nodes := []*testNode{first, first.join(at, flags()...), first.join(at, flags()...)}
	first.spread(3)
	first.allVote()
	leader := first.leader(nodes...)
	rest := without(nodes, leader)
	readByS3 := func(n *testNode, id, secret string, status int) {
		t.Helper()
		res, err := s3test.New("http://"+n.flag("--s3"), id, secret).Do(t.Context(), "GET", "", nil)
		if err != nil || res.Status != status {
			t.Errorf("the key %s gets %+v, %v; want %d", id, res, err, status)
		}
	}
	readByS3(rest[0], "backup", secret, 200)

	boss, ada, escaped := &balanced{t: t}, &balanced{t: t}, url.QueryEscape(password)
	boss.want(leader, "/login", "key=admin&secret="+escaped, 303, "")
	_, query, _ := strings.Cut(rest[0].ok("user", "add", "ada.l", "--quota", "1GiB"), "/invitation?")
	ada.want(leader, "/invitation", strings.TrimSpace(query)+"&password="+escaped+"&again="+escaped, 303, "")
	var key admin.NewS3Key
	out := leader.ok("s3", "key", "add", "hers", "--user", "ada.l", "--all-buckets", "--json")
	if err := json.Unmarshal([]byte(out), &key); err != nil {
		t.Fatal(err)
	}

	leader.kill()
	rest[0].write("after-the-election", "")
	ada.want(rest[0], "/put/home/ada.l/notes", "some text", 204, "")
	ada.want(rest[1], "/download/home/ada.l/notes", "", 200, "some text")
	readByS3(rest[1], key.ID, key.Secret, 200)
	boss.want(rest[0], "/users/ada.l/remove", "confirmed=yes", 303, "")
	ada.want(rest[1], "/download/home/ada.l/notes", "", 303, "")
	readByS3(rest[1], key.ID, key.Secret, 403)
	if _, stderr, code := rest[0].run("user", "add", "ada.l"); code == 0 || !strings.Contains(stderr, "belongs to") {
		t.Errorf("another user gets the home folder: %d, %s", code, stderr)
	}

	rest[0].ok("s3", "key", "remove", "backup")
	if err := os.Remove(passwordFile); err != nil {
		t.Fatal(err)
	}
	leader.start()
	readByS3(leader, "backup", secret, 403)
	boss.want(leader, "/users", "", 200, "admin")

	leaderID := leader.nodes()[leader.listen()].ID
	rest[0].kill()
	rest[1].kill()
	leader.eventually("the node misses its quorum", func() error {
		if out, _, _ := leader.run("status"); !strings.Contains(out, "there is no quorum") {
			return errors.New(out)
		}
		return nil
	})
	boss.want(leader, "/users", "", 503, "")
	boss.want(leader, "/", "", 200, "There is no quorum")
	boss.want(leader, "/cluster/"+leaderID, "", 200, "The cluster has no leader")
}
