// Copies or moves the files of a server into Out: each once it has rested, and again if it changes.
//
// It needs rclone, a secret with the password, and `wakefs function allow fetch`. docs/FETCHING.md
// has the steps and the limits.
//
// A run has steps, and each commits:
//
//  1. List the source, and note each new version of a file in the ledger. Write batches of the
//     files whose version has stayed for Quiet.
//  2. Copy a batch, and look at its files again. Those that have not changed appear in Out,
//     together with their lines in the ledger, so each is fetched once.
//  3. With Mode=move, delete those that still have not changed.
//
//wake:every "${When}"
//wake:allow write ${Out} ${State}
//wake:allow run rclone
//wake:allow tcp ${Server}
//wake:allow path ${Folder}
//wake:secret ${Password}
//wake:budget cpu=6h wall=24h read=8TiB write=8TiB ops=10000000
//wake:concurrency 1
//wake:history off
package fetch

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakerclone"
)

var (
	// Where the files go.
	//
	//wake:param folder
	Out = "/inbox"
	// The kind of server, or folder for a folder of the node.
	//
	//wake:param oneof=smb,sftp,webdav,s3,folder
	Kind string
	// The server, as HOST:PORT.
	//
	//wake:param host
	Server = ""
	// The folder on the server. It begins with the share or the bucket.
	//
	//wake:param
	From = ""
	// For Kind=folder, the folder of the node, such as an NFS mount.
	//
	//wake:param
	Folder = ""

	// The user, or the ID of an S3 key.
	//
	//wake:param
	User = ""
	// The secret that holds the password, the S3 key, or SFTP's private key.
	//
	//wake:param secret
	Password = "fetch-password"
	// The keys of an SFTP server, as ssh-keyscan prints them.
	//
	//wake:param
	HostKey = ""
	// Whether WebDAV and S3 use https.
	//
	//wake:param
	TLS = true
	// Further options of rclone for the kind, as name=value, separated by spaces.
	//
	//wake:param
	Options = ""
	// How long the server may be silent.
	//
	//wake:param duration
	Timeout = "1m"

	// How long a file must keep its size and time. Choose more than its writer's longest pause.
	//
	//wake:param duration
	Quiet string
	// Whether each file comes by itself, or each folder of the source as a whole.
	//
	//wake:param oneof=file,folder
	Unit = "file"
	// Whether the files that the first listing finds are fetched too.
	//
	//wake:param oneof=fetch,skip
	Existing = "fetch"
	// Whether a fetched file stays at the source (copy), or is deleted there (move).
	//
	//wake:param oneof=copy,move
	Mode = "copy"
	// The names of the folders to leave out, separated by commas.
	//
	//wake:param
	Skip = "*.part,#recycle,@eaDir,.snapshot,lost+found,$RECYCLE.BIN,System Volume Information"
	// When to list the source.
	//
	//wake:param schedule
	When = "1m"
	// The folder for the ledger. Each installation needs its own.
	//
	//wake:param folder
	State = "/state/${function}"
)

// A batch is full at either size, but a unit is never split.
const (
	batchFiles = 500
	batchBytes = 256 << 20
)

// temporary matches the names of files that their writers will rename or remove.
var temporary = regexp.MustCompile(`(?i)(^|/)~\$[^/]*$|\.(part|partial|filepart|crdownload|tmp)$`)

// Handle takes the next step.
func Handle(c *wake.Context, e wake.Event) error {
	server := wakerclone.Server{
		Kind: Kind, Address: cmp.Or(Server, Folder), User: User, Secret: Password, HostKey: HostKey,
		NoTLS: !TLS, Timeout: Timeout, Options: Options, State: State,
	}
	return server.Run(c, e, func(r *wakerclone.Remote) error {
		if Kind == "folder" && Mode == "move" {
			return r.Report([]string{"a folder of the node can only be read; set Mode=copy, or reach it by SMB or SFTP"})
		}

		batches, err := c.ReadDir(State + "/batches")
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if len(batches) == 0 {
			return list(c, r)
		}
		return advance(c, r, State+"/batches/"+batches[0].Name(), len(batches) > 1)
	})
}

// An entry is what is known of the latest version of a file at the source.
type entry struct {
	Name    string
	Size    int64  `json:",omitempty"`
	Version string `json:",omitempty"`
	Since   int64  `json:",omitempty"` // when it was first listed, in Unix milliseconds
	State   string

	Failures int    `json:",omitempty"`
	Error    string `json:",omitempty"` // of the last failure
	Retry    int64  `json:",omitempty"` // when to try again, like Since
}

// The states of an entry.
const (
	resting  = "resting"
	skipped  = "skipped" // by Existing=skip
	fetched  = "fetched"
	toDelete = "to delete" // fetched with Mode=move
	deleted  = "deleted"   // it is forgotten, so the same file may come again
)

// A unit is the files that come together.
type unit struct {
	files  []entry
	wanted bool // not all files are skipped
	early  bool // one has not rested, or has just failed
}

func unitOf(name string) string {
	if Unit == "folder" {
		name, _, _ = strings.Cut(name, "/")
	}
	return name
}

// list is step 1.
func list(c *wake.Context, r *wakerclone.Remote) error {
	quiet, _ := time.ParseDuration(Quiet) // it was checked when it was set
	began := c.Now().UnixMilli()
	files, err := r.List(From, strings.Split(Skip, ",")...)
	if err != nil {
		return err
	}
	l, err := readLedger(c)
	if err != nil {
		return err
	}

	initial := resting
	if Existing == "skip" && l.lines == 0 {
		initial = skipped
	}
	now := c.Now().UnixMilli()
	var units []*unit
	var news, undeleted []entry
	var problems []string
	for _, f := range files {
		e := l.entries[f.Name]
		if e.Version != f.Version {
			e = entry{Name: f.Name, Size: f.Size, Version: f.Version, Since: now, State: initial}
			l.entries[f.Name] = e
			news = append(news, e)
		}
		if e.State == fetched || e.State == skipped && Unit == "file" {
			continue
		}
		if e.needsPerson(now) {
			problems = append(problems, fmt.Sprintf("cannot take %q from the source: %s", e.Name, e.Error))
		}
		if e.State == toDelete {
			if Mode == "move" && e.Retry <= began {
				undeleted = append(undeleted, e)
			}
			continue
		}

		// The names are sorted, so those of a folder follow each other.
		if len(units) == 0 || unitOf(units[len(units)-1].files[0].Name) != unitOf(e.Name) {
			units = append(units, &unit{})
		}
		u := units[len(units)-1]
		u.files = append(u.files, e)
		u.wanted = u.wanted || e.State == resting
		u.early = u.early || began-e.Since < quiet.Milliseconds() || began < e.Retry
	}

	if len(news) > 0 {
		c.Logf("%d of %d files are new or have changed", len(news), len(files))
	}
	batches := append(group(c, units), slices.Collect(slices.Chunk(undeleted, batchFiles))...)
	return errors.Join(l.update(c, files, news), plan(c, batches), r.Report(problems))
}

// needsPerson reports whether an entry keeps failing. A writer may keep its file open for a day.
func (e entry) needsPerson(now int64) bool {
	if e.Error == wakerclone.ErrBusy.Error() {
		return now-e.Since > (24 * time.Hour).Milliseconds()
	}
	return e.Failures > 1
}

// group returns the files of the units that are due, in batches.
func group(c *wake.Context, units []*unit) (batches [][]entry) {
	var size int64
	for _, u := range units {
		if !u.wanted || u.early {
			continue
		}
		all := len(u.files)
		files := slices.DeleteFunc(u.files, func(e entry) bool { return temporary.MatchString(e.Name) })
		if len(files) == 0 {
			continue
		}
		if len(files) < all {
			c.Logf("%q comes without its temporary files: %d", unitOf(files[0].Name), all-len(files))
		}

		if len(batches) == 0 || len(batches[len(batches)-1]) >= batchFiles || size >= batchBytes {
			batches = append(batches, nil)
			size = 0
		}
		batches[len(batches)-1] = append(batches[len(batches)-1], files...)
		for _, e := range files {
			size += e.Size
		}
	}
	return batches
}

// plan writes the batches, and asks for a step that takes the first.
func plan(c *wake.Context, batches [][]entry) error {
	for i, batch := range batches {
		if err := write(c, fmt.Sprintf("%s/batches/%06d", State, i), batch); err != nil {
			return err
		}
	}
	if len(batches) == 0 {
		return nil
	}
	return c.Again()
}

// advance takes step 2 or 3 for a batch.
func advance(c *wake.Context, r *wakerclone.Remote, file string, more bool) error {
	var batch []entry
	if err := read(c, file, func(e entry) { batch = append(batch, e) }); err != nil {
		return err
	}

	var err error
	switch {
	case len(batch) == 0:
	case batch[0].State != toDelete:
		err = copyFiles(c, r, batch)
	case Mode == "move":
		err = deleteFiles(c, r, batch)
	}
	if err != nil {
		return err
	}
	if err := extend(c, State+"/ledger", batch); err != nil {
		return err
	}

	next := slices.DeleteFunc(batch, func(e entry) bool { return e.State != toDelete || e.Failures > 0 })
	switch {
	case len(next) > 0 && Mode == "move":
		return errors.Join(write(c, file, next), c.Again())
	case more:
		return errors.Join(c.Remove(file), c.Again())
	}
	return c.Remove(file)
}

var errChanged = errors.New("it has changed or gone since it was listed")

// copyFiles is step 2. It changes the entries.
func copyFiles(c *wake.Context, r *wakerclone.Remote, batch []entry) (err error) {
	stage := path.Join(Out, "."+c.Key()+".part") // in Out, whose group and ACL the files inherit
	if err := c.MkdirAll(stage); err != nil {
		return err
	}
	defer func() { err = cmp.Or(c.RemoveAll(stage), err) }()

	failed, err := r.Download(From, names(batch), stage)
	if err != nil {
		return err
	}
	present, err := r.Stat(From, names(batch))
	if err != nil {
		return err
	}

	incomplete := map[string]bool{}
	for i, e := range batch {
		info, err := c.Lstat(path.Join(stage, e.Name))
		if failed[e.Name] != nil || err != nil || info.Size() != e.Size || present[e.Name].Version != e.Version {
			err = cmp.Or(failed[e.Name], errChanged)
		} else {
			_, err = destination(c, e.Name)
		}
		if err != nil {
			batch[i].fail(c, err)
			incomplete[unitOf(e.Name)] = true
		}
	}
	return publish(c, stage, batch, incomplete)
}

// publish moves the units that are not incomplete into Out. It changes the entries.
func publish(c *wake.Context, stage string, batch []entry, incomplete map[string]bool) error {
	begun := map[string]bool{}
	for i, e := range batch {
		u := unitOf(e.Name)
		if incomplete[u] {
			continue
		}
		to, err := destination(c, e.Name)
		if err == nil {
			err = c.Rename(path.Join(stage, e.Name), to)
		}
		if err != nil && begun[u] {
			return err // so that no half of a unit is committed
		}
		if err != nil {
			batch[i].fail(c, err)
			incomplete[u] = true
			continue
		}

		begun[u] = true
		c.Logf("fetched %q", e.Name)
		batch[i] = entry{Name: e.Name, Size: e.Size, Version: e.Version, Since: e.Since, State: fetched}
		if Mode == "move" {
			batch[i].State = toDelete
		}
	}
	return nil
}

// destination returns the path of a file in Out. What was moved there before may be the only copy,
// so it is not replaced.
func destination(c *wake.Context, name string) (string, error) {
	to := path.Join(Out, name)
	for n := 2; ; n++ {
		info, err := c.Lstat(to)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return to, nil
		case err != nil:
			return "", err
		case Mode == "copy" && info.IsDir():
			return "", fmt.Errorf("%s is a folder; move it away", to)
		case Mode == "copy":
			return to, nil
		}
		ext := path.Ext(name)
		to = path.Join(Out, fmt.Sprintf("%s (%d)%s", strings.TrimSuffix(name, ext), n, ext))
	}
}

// deleteFiles is step 3. It changes the entries.
func deleteFiles(c *wake.Context, r *wakerclone.Remote, batch []entry) error {
	present, err := r.Stat(From, names(batch))
	if err != nil {
		return err
	}
	isOther := func(e entry) bool { return present[e.Name].Version != e.Version }
	failed, err := r.Delete(From, names(slices.DeleteFunc(slices.Clone(batch), isOther)))
	if err != nil {
		return err
	}

	for i, e := range batch {
		switch {
		case isOther(e): // the entry stays, since the share may be empty only for a while
			batch[i].fail(c, errChanged)
		case failed[e.Name] != nil:
			batch[i].fail(c, failed[e.Name])
		default:
			batch[i] = entry{Name: e.Name, State: deleted}
		}
	}
	return nil
}

// fail notes a failure. The older the version is, the longer is the pause before the next try.
func (e *entry) fail(c *wake.Context, err error) {
	c.Logf("%q stays at the source: %v", e.Name, err)
	now := c.Now().UnixMilli()
	e.Failures++
	e.Error = err.Error()
	e.Retry = now + min((now-e.Since)/4, (15*time.Minute).Milliseconds())
}

func names(batch []entry) (list []string) {
	for _, e := range batch {
		list = append(list, e.Name)
	}
	return list
}

// The ledger is a file of entries. Steps only append to it, and the last line of a name counts.
type ledger struct {
	entries map[string]entry
	lines   int
	most    int // the most files that a listing has had; the line without a name has it as its Size
}

// spare is how many lines and entries the ledger may have beyond twice what it needs.
var spare = 10000

func readLedger(c *wake.Context) (*ledger, error) {
	l := &ledger{entries: map[string]entry{}}
	err := read(c, State+"/ledger", func(e entry) {
		l.lines++
		switch {
		case e.Name == "":
			l.most = int(e.Size)
		case e.State == deleted:
			delete(l.entries, e.Name)
		default:
			l.entries[e.Name] = e
		}
	})
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	return l, err
}

// update adds the news of a listing to the ledger's file, or writes that anew if it is too long.
func (l *ledger) update(c *wake.Context, files []wakerclone.File, news []entry) error {
	if l.lines == 0 || len(files) > l.most {
		l.most = len(files)
		news = append(news, entry{Size: int64(l.most)})
	}
	if len(l.entries) > 2*l.most+spare {
		l.forgetOldest(files)
	} else if l.lines <= 2*len(l.entries)+spare {
		return extend(c, State+"/ledger", news)
	}

	all := []entry{{Size: int64(l.most)}}
	for _, e := range l.entries {
		all = append(all, e)
	}
	return write(c, State+"/ledger", all)
}

// forgetOldest drops the oldest entries of the files that have gone. It keeps as many as the source
// has ever had, because a share that looks empty may come back.
func (l *ledger) forgetOldest(files []wakerclone.File) {
	listed := map[string]bool{}
	for _, f := range files {
		listed[f.Name] = true
	}
	var gone []entry
	for name, e := range l.entries {
		if !listed[name] {
			gone = append(gone, e)
		}
	}

	slices.SortFunc(gone, func(a, b entry) int { return cmp.Compare(b.Since, a.Since) })
	for _, e := range gone[l.most:] {
		delete(l.entries, e.Name)
	}
}

// read calls each for the entries in a file of JSON lines.
func read(c *wake.Context, file string, each func(entry)) error {
	f, err := c.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()

	lines := bufio.NewScanner(f)
	for lines.Scan() {
		var e entry
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		each(e)
	}
	return lines.Err()
}

func write(c *wake.Context, file string, entries []entry) error {
	return errors.Join(c.WriteFile(file, nil), extend(c, file, entries))
}

func extend(c *wake.Context, file string, entries []entry) error {
	if len(entries) == 0 {
		return nil
	}
	w, err := c.Append(file)
	if err != nil {
		return err
	}

	lines := json.NewEncoder(w)
	for _, e := range entries {
		if err := lines.Encode(e); err != nil {
			return errors.Join(err, w.Close())
		}
	}
	return w.Close()
}
