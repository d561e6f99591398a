// Package terminal is the format in which `wakefs function new` records what the current folder and
// the home folder of its terminal have. The record is one of the function's own files. A node shows
// these names to the function's command, and so notices when that reads one which was left out.
//
// A record has one line for each fact. Paths are quoted as in Go, and begin with ./ or ~/:
//
//	home temporary
//	at "./" "/home/ada/job"
//	at "~/" "/home/ada"
//	names "./job.names"
//	keep "*.log"
//	listed "may.csv"
//	mount "/mnt/wakefs"
//	machine "/srv/lab"
//	without "/srv/keys/random_seed"
//	layout "terminal"
//	pinned "job.py"
//	user "www-data" 33
//	group "staff" 50
//	programs "awk jq xz"
//	stamp "./rates.csv" 1767225600000000000 9f86d081884c7d659a2feaa0
//	above "etc"
//	own "./cache"
//	folder "./archive"
//	copy "~/.gitconfig" 1767225600 W3VzZXJdCg==
//	program "~/bin/tool" 1767225600 IyEvYmluL3NoCg==
//	link "./model.bin" "/srv/lab/model.bin"
//	left-out "./notes.txt" 1767225600 120
//	left-out-folder "./samples"
//	awaited "./private.db"
//
// The numbers are the time of modification in Unix seconds (nanoseconds in a stamp), and the size.
// Contents are in base64. Stored versions have these lines, so their meaning never changes.
package terminal

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The beginnings of the paths in a Record.
const (
	Current = "./"
	Home    = "~/"
)

// A Record describes a terminal's folders.
type Record struct {
	Home HomeKind
	// CurrentPath and HomePath are where the terminal has the two folders; empty if that is
	// unknown.
	CurrentPath, HomePath string
	Above                 []string // the names in the folder above the current one

	// Names is the function's own file with the private part of the record: Above, and the entries
	// for what has not come along. A published function lacks that file. Release 0.8.0 wrote all
	// into one record, without the fields from Names to Stamps.
	Names  string
	Keep   []string // globs for the files that later calls may read; see Kept
	Listed []string // further such globs, which only its settings or data have
	Mounts []string // where the terminal has the root of wakefs; later releases write wake.Volume
	// Machine has paths outside the two folders that the terminal has and the function has not.
	Machine []string
	// Programs has the names of those in the terminal's PATH, separated by spaces; see HasProgram.
	Programs string
	Stamps   []Stamp

	// The records of release 0.9.0 and earlier lack these.
	Without       []string  // paths of the machine that the command can do without, and Network
	InPlace       bool      // the command has the two folders at CurrentPath and HomePath
	Pinned        []string  // the names in a current folder of wakefs for which it gets its own files
	Users, Groups []Account // those that the command names

	Own     []string // globs for paths that only the command itself writes; see Owns
	Entries []Entry
}

// Network stands for the network in Record.Without.
const Network = "network"

// An Account is a user or a group of the terminal's machine.
type Account struct {
	Name string
	ID   uint32
}

// A Stamp has the time of one of the function's own files, which a version does not store.
type Stamp struct {
	Path    string
	ModTime int64  // Unix nanoseconds
	Digest  string // of the content that had this time
}

// Digest identifies a content. Stored versions and states have its results.
func Digest(b []byte) string { return fmt.Sprintf("%.12x", sha256.Sum256(b)) }

// A HomeKind says what the command's home folder is.
type HomeKind string

// The kinds of home folders.
const (
	Lasting   HomeKind = "lasting"   // a part of the function's state
	Temporary HomeKind = "temporary" // one that ends with the call
	Same      HomeKind = "current"   // the current folder, as it was in the terminal
)

// A Kind says what the command finds at a path.
type Kind string

// The kinds of entries. The folders above an entry need none of their own.
const (
	Folder        Kind = "folder"
	Copy          Kind = "copy"    // a file that a version cannot hold under its own name
	Program       Kind = "program" // an executable Copy
	Link          Kind = "link"    // to a path of the node
	LeftOut       Kind = "left-out"
	LeftOutFolder Kind = "left-out-folder" // its names are not recorded
	Awaited       Kind = "awaited"         // left out, until the user has copied it into the state
)

// An Entry is a name in one of the folders.
type Entry struct {
	Kind    Kind
	Path    string
	Data    string // the content of a copy, or the target of a link
	ModTime int64  // Unix seconds
	Size    int64  // of a file that is left out, in bytes
}

// IsMissing reports whether the function lacks the content that the terminal has.
func (e *Entry) IsMissing() bool {
	return e.Kind == LeftOut || e.Kind == LeftOutFolder || e.Kind == Awaited
}

// String returns the entry's line.
func (e *Entry) String() string {
	line := fmt.Sprintf("%s %q", e.Kind, e.Path)
	switch e.Kind {
	case Copy, Program:
		line += fmt.Sprintf(" %d %s", e.ModTime, base64.StdEncoding.EncodeToString([]byte(e.Data)))
	case Link:
		line += fmt.Sprintf(" %q", e.Data)
	case LeftOut:
		line += fmt.Sprintf(" %d %d", e.ModTime, e.Size)
	}
	return line + "\n"
}

// String returns the text of the record.
func (r *Record) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "home %s\n", r.Home)
	fmt.Fprintf(&text, "at %q %q\nat %q %q\n", Current, r.CurrentPath, Home, r.HomePath)
	if r.Names != "" {
		fmt.Fprintf(&text, "names %q\n", Current+r.Names)
	}
	for _, glob := range r.Keep {
		fmt.Fprintf(&text, "keep %q\n", glob)
	}
	for _, glob := range r.Listed {
		fmt.Fprintf(&text, "listed %q\n", glob)
	}
	for _, dir := range r.Mounts {
		fmt.Fprintf(&text, "mount %q\n", dir)
	}
	for _, p := range r.Machine {
		fmt.Fprintf(&text, "machine %q\n", p)
	}
	for _, p := range r.Without {
		fmt.Fprintf(&text, "without %q\n", p)
	}
	if r.InPlace {
		text.WriteString(inPlaceLine + "\n")
	}
	for _, name := range r.Pinned {
		fmt.Fprintf(&text, "pinned %q\n", name)
	}
	for _, a := range r.Users {
		fmt.Fprintf(&text, "user %q %d\n", a.Name, a.ID)
	}
	for _, a := range r.Groups {
		fmt.Fprintf(&text, "group %q %d\n", a.Name, a.ID)
	}
	if r.Programs != "" {
		fmt.Fprintf(&text, "programs %q\n", r.Programs)
	}
	for _, s := range r.Stamps {
		fmt.Fprintf(&text, "stamp %q %d %s\n", s.Path, s.ModTime, s.Digest)
	}
	for _, name := range r.Above {
		fmt.Fprintf(&text, "above %q\n", name)
	}
	for _, glob := range r.Own {
		fmt.Fprintf(&text, "own %q\n", glob)
	}
	for i := range r.Entries {
		text.WriteString(r.Entries[i].String())
	}
	return text.String()
}

// Parse reads the text of a record.
func Parse(text string) (*Record, error) {
	r := &Record{Home: Lasting}
	for line := range strings.Lines(text) {
		if err := r.parseLine(strings.TrimRight(line, "\r\n")); err != nil {
			return nil, fmt.Errorf("the line %.80q: %w", line, err)
		}
	}
	return r, nil
}

const inPlaceLine = `layout "terminal"`

var errMalformed = errors.New("it is malformed")

func (r *Record) parseLine(line string) error {
	verb, rest, _ := strings.Cut(line, " ")
	if verb == "home" && slices.Contains([]HomeKind{Lasting, Temporary, Same}, HomeKind(rest)) {
		r.Home = HomeKind(rest)
		return nil
	}

	quoted, err := strconv.QuotedPrefix(rest)
	if err != nil {
		return errMalformed
	}
	p, err := strconv.Unquote(quoted)
	values := strings.TrimPrefix(rest[len(quoted):], " ")
	switch {
	case verb == "at" && p == Current:
		r.CurrentPath, err = strconv.Unquote(values)
		return err
	case verb == "at" && p == Home:
		r.HomePath, err = strconv.Unquote(values)
		return err
	case verb == "above":
		r.Above = append(r.Above, p)
		return err
	case verb == "keep":
		r.Keep = append(r.Keep, p)
		return err
	case verb == "listed":
		r.Listed = append(r.Listed, p)
		return err
	case verb == "mount":
		r.Mounts = append(r.Mounts, p)
		return err
	case verb == "machine":
		r.Machine = append(r.Machine, p)
		return err
	case verb == "without":
		r.Without = append(r.Without, p)
		return err
	case verb == "pinned":
		r.Pinned = append(r.Pinned, p)
		return err
	case line == inPlaceLine:
		r.InPlace = true
		return nil
	case verb == "user":
		return addAccount(&r.Users, p, values)
	case verb == "group":
		return addAccount(&r.Groups, p, values)
	case verb == "programs":
		r.Programs = p
		return err
	case err != nil || !isValid(p):
		return errMalformed
	case verb == "stamp":
		s := Stamp{Path: p}
		_, err := fmt.Sscan(values, &s.ModTime, &s.Digest)
		r.Stamps = append(r.Stamps, s)
		return err
	case verb == "names":
		r.Names = p[len(Current):]
		return nil
	}
	if verb == "own" {
		r.Own = append(r.Own, p)
		return nil
	}

	e := Entry{Kind: Kind(verb), Path: p}
	if err := e.parseValues(values); err != nil {
		return err
	}
	r.Entries = append(r.Entries, e)
	return nil
}

func addAccount(list *[]Account, name, number string) error {
	id, err := strconv.ParseUint(number, 10, 32)
	if err != nil || strings.ContainsAny(name, ":\n") {
		return errMalformed
	}
	*list = append(*list, Account{name, uint32(id)})
	return nil
}

func (e *Entry) parseValues(values string) (err error) {
	switch e.Kind {
	case Folder, LeftOutFolder, Awaited:
		return nil
	case Link:
		e.Data, err = strconv.Unquote(values)
		return err
	case Copy, Program, LeftOut:
	default:
		return errors.New("this release does not know it; upgrade the node")
	}

	time, value, _ := strings.Cut(values, " ")
	if e.ModTime, err = strconv.ParseInt(time, 10, 64); err != nil {
		return errMalformed
	}
	if e.Kind == LeftOut {
		size, err := strconv.ParseUint(value, 10, 62)
		e.Size = int64(size)
		return err
	}
	data, err := base64.StdEncoding.DecodeString(value)
	e.Data = string(data)
	return err
}

// maxPath is PATH_MAX.
const maxPath = 4096

// isValid is like fs.ValidPath, for names in any encoding.
func isValid(p string) bool {
	if !strings.HasPrefix(p, Current) && !strings.HasPrefix(p, Home) || len(p) >= maxPath {
		return false
	}
	return !slices.ContainsFunc(strings.Split(p, "/")[1:], func(name string) bool {
		return name == "" || name == "." || name == ".." || strings.Contains(name, "\x00")
	})
}
