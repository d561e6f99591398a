package mounts

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"time"
)

// PostgresRows is the final file that must have a dump of the table steps(token).
const PostgresRows = "postgres"

var postgres = workload{
	name: "PostgreSQL", pace: time.Second, start: startPostgres,
	runs: func(c *Config, mount int) bool { return mount == 0 && len(c.Postgres) > 0 },
	judge: func(t *trial, records []record) {
		judgeRows(t, acknowledgedByFile(records)[PostgresRows], t.content(PostgresRows))
	},
}

// startPostgres starts psql, which exits at the first error, or with the agent.
func startPostgres(w *worker) (step, error) {
	psql := exec.Command(w.config.Postgres[0], w.config.Postgres[1:]...)
	psql.Args = append(psql.Args, "--no-psqlrc", "--set", "ON_ERROR_STOP=1")
	psql.Stderr = os.Stderr
	input, err := psql.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := psql.StdoutPipe()
	if err != nil {
		return nil, err
	}
	replies := bufio.NewReader(output)
	insert := func(r *record) error {
		r.File = PostgresRows
		if _, err := fmt.Fprintf(input, "insert into steps values('%s');\n", r.token()); err != nil {
			return err
		}
		reply, err := replies.ReadString('\n')
		if err == nil && reply != "INSERT 0 1\n" {
			return fmt.Errorf("psql printed %q", reply)
		}
		return err
	}
	return insert, psql.Start()
}
