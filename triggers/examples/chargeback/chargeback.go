// Records usage for billing. YYYY-MM-DD.csv in Out has one line per hour, owner and folder directly
// below In, with the number of changes, the bytes written and the byte-seconds stored (3600
// byte-seconds are one byte-hour).
//
// A file with several hard links is billed until the first one is removed. Reads and the resources
// used by functions are not billed, because no event reports them.
//
//wake:every @hourly
//wake:on close,remove,rename,folder ${In}/** !${Out}/????-??-??.csv !${Out}/state/**
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:batch 1000 1s
//wake:budget cpu=30s wall=120s memory=64MiB read=64MiB write=64MiB ops=100000
//wake:concurrency 1
package chargeback

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"sort"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// The folder whose use is billed.
	//
	//wake:param folder
	In = "/"
	// Where the daily reports and the running totals are kept.
	//
	//wake:param folder
	Out = "/chargeback"
)

const (
	header = "hour,owner,folder,changes,written,byte_seconds\n"
	stored = "state/stored" // in Out: the time billed so far, and each account's stored bytes
)

// usage is what one account used in one hour. An account has the form "owner,folder".
type usage struct{ changes, written, byteSeconds int64 }

// An hour is one hour's section of a daily report.
type hour struct {
	report, name string
	before       string // the text of the earlier hours, which does not change
	used         map[string]usage
}

// HandleBatch bills each event, and the storage used since the previous event.
func HandleBatch(c *wake.Context, events []wake.Event) error {
	balance, since, err := loadBalance(c)
	if err != nil {
		return err
	}
	if since.IsZero() {
		since = events[0].Time.UTC().Truncate(time.Second)
	}
	var h *hour
	for _, e := range events {
		now := e.Time.UTC().Truncate(time.Second)
		if now.Before(since) { // events for different files can arrive out of order
			now = since
		}
		for {
			if h, err = h.advance(c, since); err != nil {
				return err
			}
			next := since.Truncate(time.Hour).Add(time.Hour)
			if !next.Before(now) {
				break
			}
			h.store(balance, next.Sub(since))
			since = next
		}
		h.store(balance, now.Sub(since))
		if e.Type != wake.Every {
			if e.Type == wake.Rename && !billed(e.Path) {
				e.Type, e.Path = wake.Remove, e.OldPath
			}
			account := fmt.Sprintf("%d,%s", e.UID, topFolder(e.Path))
			u := h.used[account]
			u.changes++
			if e.Type == wake.Close {
				u.written += e.Size
			}
			h.used[account] = u
			if err := book(c, e, account, balance); err != nil {
				return err
			}
		}
		since = now
	}
	if err := h.save(c); err != nil {
		return err
	}
	return saveBalance(c, balance, since)
}

// billed reports whether a path lies below In.
func billed(p string) bool { return strings.HasPrefix(p, strings.TrimSuffix(In, "/")+"/") }

// topFolder returns the folder directly below In that a path lies in, or else In. Control
// characters, which could break a line, become question marks.
func topFolder(p string) string {
	first, _, below := strings.Cut(strings.TrimPrefix(p, strings.TrimSuffix(In, "/")+"/"), "/")
	if !below {
		return In
	}
	return path.Join(In, strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return '?'
		}
		return r
	}, first))
}

// advance returns the hour that contains at. If that is not h, it saves h and loads what was
// already billed in the new hour.
func (h *hour) advance(c *wake.Context, at time.Time) (*hour, error) {
	report, name := path.Join(Out, at.Format("2006-01-02.csv")), at.Format("15")
	if h != nil {
		if h.report == report && h.name == name {
			return h, nil
		}
		if err := h.save(c); err != nil {
			return nil, err
		}
	}
	h = &hour{report: report, name: name}
	data, err := c.ReadFile(h.report)
	if errors.Is(err, fs.ErrNotExist) {
		data = []byte(header)
	} else if err != nil {
		return nil, err
	}
	now := ""
	h.before = string(data)
	if i := strings.Index(h.before, "\n"+h.name+","); i >= 0 {
		now = h.before[i+1:]
		h.before = h.before[:i+1]
	}
	if h.used, err = parse(now); err != nil {
		return nil, fmt.Errorf("%s: %w", h.report, err)
	}
	return h, nil
}

// store bills every account for storing its balance for the duration d.
func (h *hour) store(balance map[string]int64, d time.Duration) {
	if d == 0 {
		return
	}
	for a, size := range balance {
		u := h.used[a]
		u.byteSeconds += size * int64(d/time.Second)
		h.used[a] = u
	}
}

func (h *hour) save(c *wake.Context) error {
	return c.WriteFile(h.report, []byte(h.before+format(h.name, h.used)))
}

// book moves the size of the event's file from the account it was last billed to, which a per-file
// note records, to its current account.
func book(c *wake.Context, e wake.Event, account string, balance map[string]int64) error {
	note := path.Join(Out, fmt.Sprintf("state/files/%03d/%d", e.Ino%1000, e.Ino))
	data, err := c.ReadFile(note)
	known := err == nil
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	size := e.Size
	if known {
		number, old, _ := strings.Cut(string(data), " ")
		n, err := strconv.ParseInt(number, 10, 64)
		if err != nil {
			return fmt.Errorf("%s: %w", note, err)
		}
		balance[old] -= n
		if balance[old] <= 0 {
			delete(balance, old)
		}
		if e.Type == wake.Rename {
			size = n
		}
	}
	movedIn := false
	if e.Type == wake.Rename && !billed(e.OldPath) {
		info, err := c.Lstat(e.Path)
		movedIn = err == nil && info.Mode().IsRegular()
	}
	switch {
	case e.Type == wake.Remove && known:
		return c.Remove(note)
	case e.Type == wake.Close || known || movedIn:
		balance[account] += size
		return c.WriteFile(note, []byte(fmt.Sprintf("%d %s", size, account)))
	}
	return nil // a folder, or a file that predates billing
}

func parse(text string) (map[string]usage, error) {
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	used := map[string]usage{}
	for _, row := range rows {
		changes, err1 := strconv.ParseInt(row[3], 10, 64)
		written, err2 := strconv.ParseInt(row[4], 10, 64)
		byteSeconds, err3 := strconv.ParseInt(row[5], 10, 64)
		err = errors.Join(err, err1, err2, err3)
		used[row[1]+","+row[2]] = usage{changes, written, byteSeconds}
	}
	return used, err
}

func format(hour string, used map[string]usage) string {
	accounts := make([]string, 0, len(used))
	for a := range used {
		accounts = append(accounts, a)
	}
	sort.Strings(accounts)
	var out bytes.Buffer
	w := csv.NewWriter(&out)
	for _, a := range accounts {
		owner, folder, _ := strings.Cut(a, ",")
		u := used[a]
		// Writing to a buffer cannot fail.
		_ = w.Write([]string{hour, owner, folder, fmt.Sprint(u.changes), fmt.Sprint(u.written), fmt.Sprint(u.byteSeconds)})
	}
	w.Flush()
	return out.String()
}

// loadBalance reads the state file: a line with the time, then lines of the form BYTES ACCOUNT.
func loadBalance(c *wake.Context) (map[string]int64, time.Time, error) {
	balance := map[string]int64{}
	data, err := c.ReadFile(path.Join(Out, stored))
	if errors.Is(err, fs.ErrNotExist) {
		return balance, time.Time{}, nil
	}
	if err != nil {
		return nil, time.Time{}, err
	}
	first, rest, _ := strings.Cut(string(data), "\n")
	since, err := time.Parse(time.RFC3339, first)
	for _, line := range strings.Split(strings.TrimSuffix(rest, "\n"), "\n") {
		if number, account, ok := strings.Cut(line, " "); ok {
			n, err1 := strconv.ParseInt(number, 10, 64)
			err = errors.Join(err, err1)
			balance[account] = n
		}
	}
	if err != nil {
		return nil, since, fmt.Errorf("%s: %w", path.Join(Out, stored), err)
	}
	return balance, since, nil
}

func saveBalance(c *wake.Context, balance map[string]int64, now time.Time) error {
	text := now.Format(time.RFC3339) + "\n"
	for account, n := range balance {
		text += fmt.Sprintf("%d %s\n", n, account)
	}
	return c.WriteFile(path.Join(Out, stored), []byte(text))
}
