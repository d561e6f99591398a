package postgres

import (
	"errors"
	"io"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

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
