package e2e

import (
	"encoding/csv"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

// A clientCount is what a client has used, by the names of the bill's columns.
type clientCount map[string]float64

// send makes a request that must get a status, and counts it.
func (c clientCount) send(t *testing.T, client *http.Client, r *http.Request, status int) {
	t.Helper()
	res, err := client.Do(r)
	succeed(t, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != status {
		t.Fatalf("%s %s: %v, %s: %.200s", r.Method, r.URL, err, res.Status, body)
	}

	c["requests"]++
	c["uploaded_bytes"] += float64(r.ContentLength)
	c["downloaded_bytes"] += float64(len(body))
}

const spinner = `package spinner

import "github.com/wakefs/wakefs/triggers/wake"

//wake:on arrive /tenants/functions/*
func Handle(c *wake.Context, e wake.Event) error {
	sum := 0
	for i := 0; i < 1000000; i++ {
		sum += i
	}
	c.Log(sum)
	return nil
}
`

// TestBillAgreesWithClients lets four tenants each use one service. The month's bill must have the
// requests and bytes that their clients have counted, and the CPU time in the function's log.
func TestBillAgreesWithClients(t *testing.T) {
	testkit.NeedRoot(t)
	console := "http://" + testkit.Addr(t)
	n := startNode(t, "--s3", testkit.Addr(t), "--web", strings.TrimPrefix(console, "http://"))
	n.script(`mkdir -p mnt/tenants/{s3,console,link,functions} && cd mnt/tenants
		chown 1001 s3 && chown 1002 console && chown 1003 link && chown 1004 functions
		mkdir public && seq 9999 > public/page && chmod 644 public/page && chown 1005 .`)
	n.ok("s3", "public", "tenants")
	n.ok("function", "install", "chargeback", "--yes", "--set", "In=/tenants")
	n.ok("function", "wait")

	want := map[string]clientCount{
		"1001 /tenants/s3":        useS3(t, n.s3Client("s3", "--bucket", "tenants", "--user", "1001")),
		"1002 /tenants/console":   useConsole(t, console, n.s3Client("console", "--bucket", "tenants", "--user", "1002")),
		"1003 /tenants/link":      useLink(t, n.addLink("/tenants/link")),
		"1004 /tenants/functions": useFunction(n),
		"1005 /tenants/public":    {}, // the owner of the bucket pays for strangers
	}
	stranger := n.s3Client("stranger", "--bucket", "tenants")
	page, err := stranger.Request(t.Context(), "GET", "tenants/public/page", nil)
	succeed(t, err)
	clear(page.Header) // with the signature
	want["1005 /tenants/public"].send(t, stranger.HTTP, page, 200)

	n.eventually("the bill has the clients' counts", func() error {
		n.ok("function", "run", "chargeback")
		n.ok("function", "wait")
		bill := n.bill()
		for account, counts := range want {
			for _, column := range []string{"requests", "uploaded_bytes", "downloaded_bytes", "cpu_seconds"} {
				const rounding = 0.002 // of the log and of the bills
				if math.Abs(bill[account][column]-counts[column]) > rounding {
					return fmt.Errorf("%s is billed %v, and has counted %v", account, bill[account], counts)
				}
			}
		}
		return nil
	})
	n.stop()
}

func useS3(t *testing.T, c *s3test.Client) clientCount {
	count := clientCount{}
	send := func(status int, method, key, body string, headers ...string) {
		r, err := c.Request(t.Context(), method, "tenants/s3/"+key, []byte(body), headers...)
		succeed(t, err)
		count.send(t, c.HTTP, r, status)
	}

	send(200, "PUT", "a", randomText(1, 300_000))
	send(200, "GET", "a", "")
	send(206, "GET", "a", "", "Range", "bytes=10-1009")
	send(200, "HEAD", "a", "")
	send(404, "GET", "missing", "")
	send(204, "DELETE", "a", "")
	return count
}

func useConsole(t *testing.T, console string, key *s3test.Client) clientCount {
	jar, err := cookiejar.New(nil)
	succeed(t, err)
	client := &http.Client{
		Transport: key.HTTP.Transport, Jar: jar,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	login, err := client.PostForm(console+"/login", url.Values{"key": {key.KeyID}, "secret": {key.Secret}})
	succeed(t, err)
	succeed(t, login.Body.Close())

	count := clientCount{}
	count.send(t, client, newRequest(t, "POST", console+"/put/tenants/console/a", randomText(2, 200_000)), 204)
	count.send(t, client, newRequest(t, "GET", console+"/download/tenants/console/a", ""), 200)
	count.send(t, client, newRequest(t, "GET", console+"/files/tenants/console", ""), 200)
	return count
}

func useLink(t *testing.T, link string) clientCount {
	count, client := clientCount{}, s3test.New("", "", "").HTTP
	count.send(t, client, newRequest(t, "GET", link, ""), 200)
	count.send(t, client, newRequest(t, "PUT", link+"/a", randomText(3, 100_000)), 201)
	return count
}

func newRequest(t *testing.T, method, url, body string) *http.Request {
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	succeed(t, err)
	return r
}

// useFunction lets a function of user 1004 handle two files.
func useFunction(n *testNode) clientCount {
	n.write("spinner.go", spinner)
	n.script("chown 1004:1004 mnt/spinner.go && mv mnt/spinner.go mnt/triggers/")
	n.ok("function", "wait")
	for _, name := range []string{"a", "b"} {
		n.write("tenants/functions/"+name, "x")
	}
	n.ok("function", "wait")

	var cpu time.Duration
	for _, call := range n.calls("spinner") {
		cpu += call.CPU
	}
	if cpu == 0 {
		n.t.Fatal("the log has no CPU time of spinner")
	}
	return clientCount{"cpu_seconds": cpu.Seconds()}
}

// bill returns the figures of all months, by owner and folder.
func (n *testNode) bill() map[string]clientCount {
	months, err := filepath.Glob(n.path("chargeback/????-??.csv"))
	succeed(n.t, err)

	bill := map[string]clientCount{}
	for _, month := range months {
		text, err := os.ReadFile(month)
		succeed(n.t, err)
		rows, err := csv.NewReader(strings.NewReader(string(text))).ReadAll()
		succeed(n.t, err)

		for _, row := range rows[1:] {
			account := row[1] + " " + row[2]
			if bill[account] == nil {
				bill[account] = clientCount{}
			}
			for i := 3; i < len(row); i++ {
				figure, err := strconv.ParseFloat(row[i], 64)
				succeed(n.t, err)
				bill[account][rows[0][i]] += figure
			}
		}
	}
	return bill
}
