package mounts

import (
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"
)

var (
	// sqliteJournal has one database with a rollback journal for all mounts, which use
	// different modes of it.
	sqliteJournal = workload{
		name: "SQLite", pace: 6 * time.Second, holds: true, judge: judgeSQLite, excuses: lostDatabase,
		in: databaseProgram,
		start: func(w *worker) (step, error) {
			modes := []string{"delete", "truncate", "persist"}
			mode := modes[(w.config.Seed+uint64(w.mount))%uint64(len(modes))]
			return startSQLite(w, "sqlite/shared", mode), nil
		},
	}
	// sqliteWAL has a database for each mount, as that mode requires. No other mount asks for its
	// locks, so they must outlast every fault.
	sqliteWAL = workload{
		name: "SQLite WAL", pace: 6 * time.Second, holds: true, judge: judgeSQLite,
		start: func(w *worker) (step, error) {
			return startSQLite(w, fmt.Sprint("sqlite/wal", w.mount), "wal"), nil
		},
	}
)

// startSQLite returns a step that inserts a row. It keeps its connection until a step fails.
func startSQLite(w *worker, file, journal string) step {
	source := fmt.Sprintf("file:%s?_txlock=immediate&_pragma=journal_mode(%s)"+
		"&_pragma=synchronous(full)&_pragma=wal_autocheckpoint(20)", w.path(file), journal)
	var db *sql.DB
	return func(r *record) (err error) {
		r.File = file
		if db == nil {
			if db, err = sql.Open("sqlite", source); err != nil {
				return err
			}
		}
		tx, err := begin(db)
		if isBusy(err) {
			r.Refused = true
			return err
		}
		if err == nil {
			err = w.insert(r, tx)
		}
		if err != nil {
			r.Refused = isBusy(err)
			err = errors.Join(err, db.Close())
			db = nil
		}
		return err
	}
}

// begin does not wait for another writer, because SQLite's polling would cost too much CPU time.
func begin(db *sql.DB) (*sql.Tx, error) {
	if _, err := db.Exec("pragma busy_timeout = 0"); err != nil {
		return nil, err
	}
	return db.Begin()
}

func isBusy(err error) bool {
	failure, ok := errors.AsType[*sqlite.Error](err)
	return ok && failure.Code() == sqlite3.SQLITE_BUSY
}

// insert does wait for readers, or on a slow machine their attempts would make every commit fail.
func (w *worker) insert(r *record, tx *sql.Tx) error {
	r.Locked = Now()
	_, err := tx.Exec(`pragma busy_timeout = 60000;
		create table if not exists steps(token unique, filler);
		insert into steps values(?, randomblob(200))`, r.token())
	if err != nil {
		return errors.Join(err, tx.Rollback())
	}
	w.hold()
	r.Unlocked = Now()
	return tx.Commit()
}

// lostDatabase excuses I/O errors on a mount that can have lost its locks.
func lostDatabase(t *trial, r record) bool {
	// SQLite reports EIO from a read as corruption (unixRead). judgeSQLite would find a real one.
	readFailed := strings.Contains(r.Error, "database disk image is malformed")
	journalRefused := strings.Contains(r.Error, "unable to open database file")
	ioError := strings.Contains(r.Error, "disk I/O error") || readFailed || journalRefused
	affected := t.struck(r) && t.afterLongSilence(r)
	return ioError && (affected || t.starved(r))
}

func judgeSQLite(t *trial, records []record) {
	judgeOverlaps(t, records)
	for file, inserts := range acknowledgedByFile(records) {
		tokens, err := readDatabase(t.Final(file))
		if err != nil {
			t.broken("the database is sound", "%s: %v", file, err)
			continue
		}
		judgeRows(t, inserts, tokens)
	}
}

// readDatabase checks the integrity of a database, and returns the tokens in it.
func readDatabase(path string) (tokens string, err error) {
	db, err := sql.Open("sqlite", path)
	if err != nil {
		return "", err
	}
	defer db.Close()
	var integrity string
	if err := db.QueryRow("pragma integrity_check").Scan(&integrity); err != nil {
		return "", err
	}
	if integrity != "ok" {
		return "", errors.New(integrity)
	}
	err = db.QueryRow("select group_concat(token) from steps").Scan(&tokens)
	return tokens, err
}

func judgeRows(t *trial, inserts []record, tokens string) {
	for _, r := range inserts {
		if n := strings.Count(tokens, r.token()); n != 1 {
			t.broken("acknowledged updates stay", "%v has %d rows", r, n)
		}
	}
}
