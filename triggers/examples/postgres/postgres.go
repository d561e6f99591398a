// Adds the rows of each CSV file that arrives to a table of PostgreSQL, with psql. The file's
// header names the columns, and an empty cell is NULL. Create the table first. The user must be
// allowed to create tables, and the rows of a file must fit into the memory budget.
//
// A call may run twice, so the transaction that adds the rows also records a hash of the file's
// path and rows, in the table wakefs_loaded. A file that is recorded there adds nothing. A file
// that has changed adds all of its rows again, and one that is only renamed adds nothing. While the
// server is unreachable, starting or full, the events wait, for up to a day.
//
//	apt install postgresql-client
//	wakefs function allow postgres
//	wakefs secret add postgres-password
//
//wake:on ready ${In}/**/*.csv
//wake:ignore handled
//wake:allow read ${In}
//wake:allow run psql
//wake:allow tcp ${Server}
//wake:secret ${Password}
//wake:budget cpu=1m wall=5m
package postgres

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Where the CSV files arrive.
//
//wake:param folder
var In = "/rows"

// The database server, as HOST:PORT.
//
//wake:param host
var Server string

// The database.
//
//wake:param
var Database = "postgres"

// The table that gets the rows, as NAME or SCHEMA.NAME.
//
//wake:param
var Table string

// The database user.
//
//wake:param
var User = "wakefs"

// The secret that holds the user's password.
//
//wake:param secret
var Password = "postgres-password"

// Whether to use TLS and check the server's certificate, only use TLS, or do without.
//
//wake:param oneof=verify-full,require,disable
var SSLMode = "verify-full"

// The file with the authorities for verify-full, on the node's machine. One outside /etc/ssl/certs
// needs an "allow path" directive.
//
//wake:param
var RootCert = "/etc/ssl/certs/ca-certificates.crt"

// The encoding of CSV files without a byte order mark, such as windows-1252 or shift_jis.
//
//wake:param encoding
var Encoding = "utf-8"

// The character between the values, such as ; or tab. It is detected if this is empty.
//
//wake:param
var Separator = ""

// The line with the column names, counting from 1. It is detected if this is 0.
//
//wake:param
var HeaderLine = 0

// Whether the files begin with data. Their columns are then column1, column2 and so on.
//
//wake:param
var NoHeader = false

// How many rows to skip at the end of a file, such as totals.
//
//wake:param
var FooterRows = 0

// Whether the last lines are rows, even if they look like totals or remarks.
//
//wake:param
var NoFooter = false

// createLedger allows for another call that creates the table at the same time, which "if not
// exists" does not.
const createLedger = `do $$ begin
	create table if not exists wakefs_loaded (hash text primary key, at timestamptz default now());
exception when unique_violation or duplicate_table or duplicate_object then null;
end $$`

// Handle loads one file.
func Handle(c *wake.Context, e wake.Event) error {
	if err := c.SetEncoding(Encoding); err != nil {
		return err
	}
	columns, rows, err := readRows(c, e.Path)
	if errors.Is(err, wake.ErrFormat) {
		c.Log(err)
		return c.Reject(e, wake.ReasonOf(err))
	}
	if err != nil || len(rows) == 0 {
		return err
	}
	password, err := c.Secret(Password)
	if err != nil {
		return err
	}
	table, list := quote(strings.Split(Table, "."), "."), quote(columns, ", ")
	hash := sha256.New()
	fmt.Fprintf(hash, "%q %q %q\n", table, e.Path, list)
	hash.Write(rows)

	// The statements are arguments, so psql takes nothing on its input for a command.
	cmd := c.Command("psql", "--no-psqlrc", "--no-password", "--quiet", "--single-transaction", "--set=ON_ERROR_STOP=1",
		"-c", createLedger,
		"-c", "create temporary table wakefs_rows on commit drop as select "+list+" from "+table+" with no data",
		"-c", "copy wakefs_rows from stdin",
		"-c", fmt.Sprintf("with first as (insert into wakefs_loaded values ('%x') on conflict do nothing returning 1) "+
			"insert into %s (%s) select * from wakefs_rows where exists (select from first)", hash.Sum(nil), table, list))
	colon := strings.LastIndexByte(Server, ':')
	cmd.Env = []string{
		"PGHOST=" + Server[:colon], "PGPORT=" + Server[colon+1:], "PGDATABASE=" + Database, "PGUSER=" + User,
		"PGPASSWORD=" + password, "PGSSLMODE=" + SSLMode, "PGCLIENTENCODING=UTF8", "PGCONNECT_TIMEOUT=30",
		"PGOPTIONS=-c client_min_messages=warning",
	}
	if SSLMode == "verify-full" {
		cmd.Env = append(cmd.Env, "PGSSLROOTCERT="+RootCert)
	}
	cmd.Stdin = bytes.NewReader(rows)
	err = cmd.Run()
	if isBusy(err) && c.Now().Sub(e.Time) < 24*time.Hour {
		return wake.RetryAfter(10*time.Second, err)
	}
	return err
}

// isBusy reports whether the server has turned psql away because it is starting, stopping or full.
func isBusy(err error) bool {
	const noConnection = 2 // psql's exit code
	var exit *wake.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != noConnection {
		return false
	}
	return bytes.Contains(exit.Stderr, []byte("the database system is")) ||
		bytes.Contains(exit.Stderr, []byte("too many clients"))
}

// escape keeps a cell within its column, in the text format of COPY.
var escape = strings.NewReplacer(`\`, `\\`, "\t", `\t`, "\n", `\n`, "\r", `\r`)

// readRows returns the columns of a file, and its rows in the text format of COPY.
func readRows(c *wake.Context, file string) (columns []string, rows []byte, err error) {
	options := wake.TableOptions{
		Separator: Separator, HeaderLine: HeaderLine, NoHeader: NoHeader, FooterRows: FooterRows, NoFooter: NoFooter,
		OmitEmptyColumns: !NoHeader, // without a header, a column may be empty in this file only
	}
	err = c.EachRow(file, options, func(row map[string]string) error {
		if columns == nil {
			columns = slices.Sorted(maps.Keys(row))
		}
		cells := make([]string, len(columns))
		for i, column := range columns {
			if strings.Contains(column+row[column], "\x00") {
				return fmt.Errorf("%s has a zero byte, which PostgreSQL cannot store: %w", file, wake.ErrFormat)
			}
			cells[i] = cmp.Or(escape.Replace(row[column]), `\N`)
		}
		rows = append(rows, strings.Join(cells, "\t")+"\n"...)
		return nil
	})
	return columns, rows, err
}

// quote returns names as identifiers of SQL.
func quote(names []string, separator string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
	}
	return strings.Join(quoted, separator)
}
