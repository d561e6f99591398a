//go:build libraries

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestCompiledClients runs pgx, the AWS SDK and SQLite in one compiled function.
func TestCompiledClients(t *testing.T) {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	s, query := newPostgres(t)
	query("create table orders (id int, item text); grant all on orders to wakefs")
	database, down, s3 := "localhost:"+s.port, testkit.Addr(t), testkit.Addr(t)
	store := "http://" + s3 + "/"

	n := startNode(t, "--allow-run-files", "--s3", s3, "--allow-http", store, "--allow-tcp", database, "--allow-tcp", down)
	n.prints("mkdir -m 777 bucket out", "")
	key := n.s3Client("function", "--bucket", "bucket")
	for name, value := range map[string]string{"pass": serverPassword, "s3": key.Secret} {
		add := wakefsCommand(t.Context(), "secret", "add", name, "--data", n.data, "--owner", fmt.Sprint(os.Geteuid()))
		add.Stdin = strings.NewReader(value)
		if out, err := add.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	n.deployClients(strings.NewReplacer("$Database", database, "$Down", down, "$Store", store, "$KeyID", key.KeyID))

	handle := func(name, content, inLog string) {
		t.Helper()
		n.write("in/"+name, content)
		n.run("function", "wait") // the log shows the result
		if log := n.ok("function", "logs", "clients", "--json"); !strings.Contains(log, inLog) {
			t.Fatalf("%s: no %q in\n%s", name, inLog, log)
		}
	}

	handle("postgres", strings.Repeat("2,tea\n", 200_000), `"result":"done"`)
	n.expect("out/postgres", "200000")
	if got := query("select sum(id) from orders"); got != "400000\n" {
		t.Errorf("the sum is %q", got)
	}

	for name, size := range map[string]int{"s3 ü+a=b&c%": 1, "s3 large": 2 << 20} {
		handle(name, strings.Repeat("0123456789", size), `"method":"GET"`)
		n.prints(fmt.Sprintf("cmp 'in/%s' 'bucket/%[1]s' && cmp 'in/%[1]s' 'out/%[1]s'", name), "")
	}

	for i := range 20 {
		n.write(fmt.Sprint("in/id", i), "select hex(randomblob(16))")
	}
	n.ok("function", "wait")
	n.prints("sort -u out/id* | wc -l", "20\n")

	const largeSort = `with recursive r(i) as (select 1 union all select i+1 from r where i < 100000)
		select count(*) from (select 1 from r group by printf('%0100d', i))`
	handle("spill", largeSort, "PRAGMA temp_store=memory")
	n.write("in/sort", "PRAGMA temp_store=memory; "+largeSort)
	n.expect("out/sort", "100000\n")

	handle("undeclared", "", "add //wake:allow tcp")
	handle("verify", "", "set RootCAs")
	n.write("in/down", "")
	n.eventually("the event waits for its server", func() error {
		if out := n.ok("function", "list"); !strings.Contains(out, down+" is unreachable") {
			return errors.New(out)
		}
		return nil
	})
}

// deployClients builds testdata/clients with pgx and the libraries of our own go.mod.
func (n *testNode) deployClients(servers *strings.Replacer) {
	read := func(name string) string { return produce(n.t, ".", "cat", name) }
	_, requirements, _ := strings.Cut(read(repoRoot+"/go.mod"), "\n")

	dir := filepath.Join(n.t.TempDir(), "clients")
	saveFiles(n.t, dir, map[string]string{
		"clients.go": servers.Replace(read("testdata/clients/clients.go")),
		"go.mod":     "module example.com/clients\n" + requirements + "require github.com/jackc/pgx/v5 v5.14.1\n",
	})
	produce(n.t, ".", "sh", "-c", `"$WAKEFS_BIN" function build `+dir+thisArch)
	n.prints("cp -r "+dir+" triggers/", "")
	n.ok("function", "wait")
}
