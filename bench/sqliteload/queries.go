package sqliteload

import (
	"context"
	"errors"
	"fmt"
)

// Table is a database with one table, of rows of about 200 bytes. Its methods open it for writing,
// as programs do even for a query.
type Table struct {
	Path string
	Rows int
}

// Create makes the database.
func (t Table) Create(ctx context.Context) (err error) {
	db, err := open(t.Path, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()

	_, err = db.ExecContext(ctx, `CREATE TABLE t (n, payload);
		WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < ?)
		INSERT INTO t SELECT n, randomblob(200) FROM c`, t.Rows)
	return err
}

// Scan reads the whole table through a new connection, and checks the result.
func (t Table) Scan(ctx context.Context) (err error) {
	db, err := open(t.Path, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()

	var sum int
	if err := db.QueryRowContext(ctx, `SELECT sum(n) FROM t`).Scan(&sum); err != nil {
		return err
	}
	if want := t.Rows * (t.Rows + 1) / 2; sum != want {
		return fmt.Errorf("sqliteload: the sum is %d; must be %d", sum, want)
	}
	return nil
}

// LookUp queries scattered rows by their key, through one connection, and checks them.
func (t Table) LookUp(ctx context.Context, queries int) (err error) {
	db, err := open(t.Path, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()

	const stride = 7919 // a prime
	for i := range queries {
		key, got := i*stride%t.Rows+1, 0
		if err := db.QueryRowContext(ctx, `SELECT n FROM t WHERE rowid = ?`, key).Scan(&got); err != nil {
			return err
		}
		if got != key {
			return fmt.Errorf("sqliteload: row %d has %d", key, got)
		}
	}
	return nil
}
