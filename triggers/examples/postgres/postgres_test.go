package postgres

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// load handles a file, and returns the statements and the input that psql got.
func load(t *testing.T, content string, exitCode int) (sql, input string, err error) {
	Server, Table = "db.example.com:5432", "shop.orders"
	w := waketest.New(t, map[string]string{In + "/a.csv": content})
	w.Host.Secrets = map[string]string{Password: "a password"}
	w.Host.Run = func(cmd *wake.Cmd) int {
		for _, want := range []string{"PGHOST=db.example.com", "PGPORT=5432", "PGPASSWORD=a password"} {
			if !slices.Contains(cmd.Env, want) {
				t.Errorf("%q lacks %s", cmd.Env, want)
			}
		}
		data, _ := io.ReadAll(cmd.Stdin)
		sql, input = strings.Join(cmd.Args, " "), string(data)
		return exitCode
	}
	err = Handle(w.Context, w.Arrive(In+"/a.csv"))
	return sql, input, err
}

func TestCellsAndColumnsStayData(t *testing.T) {
	sql, input, err := load(t, "id,\"it\"\"em\"\n1,\"a\tb\n\\.\nc\"\n2,\n", 0)
	if want := "1\t" + `a\tb\n\\.\nc` + "\n2\t\\N\n"; err != nil || input != want {
		t.Errorf("psql got %q, %v; want %q", input, err, want)
	}
	if want := `insert into "shop"."orders" ("id", "it""em")`; !strings.Contains(sql, want) {
		t.Errorf("%s\nlacks %s", sql, want)
	}
}

func TestSameRowsHaveTheSameHash(t *testing.T) {
	first, _, _ := load(t, "id,item\n1,tea\n", 0)
	again, _, _ := load(t, "id,item\n1,tea\n", 0)
	other, _, _ := load(t, "id,item\n2,tea\n", 0)
	if first != again || first == other {
		t.Errorf("the statements are\n%s\n%s\n%s", first, again, other)
	}
}

func TestFailures(t *testing.T) {
	var permanent *wake.PermanentError
	if _, _, err := load(t, "id,item\n1,tea\n", 2); err == nil || errors.As(err, &permanent) {
		t.Errorf("without a server: %v", err)
	}

	w := waketest.New(t, map[string]string{In + "/a.csv": "id,item\n1,tea\n2,\"cut"})
	if err := Handle(w.Context, w.Arrive(In+"/a.csv")); err != nil || len(w.Host.Rejected) != 1 {
		t.Errorf("a truncated file gives %v, and rejects %q", err, w.Host.Rejected)
	}
}

func TestWaitsForBusyServer(t *testing.T) {
	Server, Table = "db.example.com:5432", "orders"
	for message, waits := range map[string]bool{
		"FATAL:  the database system is starting up": true,
		"FATAL:  sorry, too many clients already":    true,
		"FATAL:  password authentication failed":     false,
	} {
		w := waketest.New(t, map[string]string{In + "/a.csv": "id,item\n1,tea\n"})
		w.Host.Secrets = map[string]string{Password: "a password"}
		w.Host.Run = func(cmd *wake.Cmd) int {
			io.WriteString(cmd.Stderr, message)
			return 2
		}
		if err := Handle(w.Context, w.Arrive(In+"/a.csv")); errors.As(err, new(*wake.RetryError)) != waits {
			t.Errorf("%s: %#v", message, err)
		}
	}
}
