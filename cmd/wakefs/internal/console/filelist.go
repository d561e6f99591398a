package console

import (
	"cmp"
	"hash/fnv"
	"iter"
	"maps"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/filename"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/preview"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
)

const (
	folderPage = 100 // rows
	// The bytes of HTML in the rows of a page, and in one row without its names.
	folderWeight = 62_000
	rowWeight    = 440
)

// A fileOrder is the column by which a list is sorted.
type fileOrder string

const (
	byName fileOrder = "name"
	bySize fileOrder = "size"
	byTime fileOrder = "time"
)

// A fileList is a page of a folder, of a search or of the trash.
type fileList struct {
	dir     string // that the paths of the rows start from
	params  url.Values
	parents map[string]parentFolder

	Order      fileOrder
	Descending bool
	mixed      bool // folders do not come first
	Query      string
	Thorough   bool // the user has asked for more than fits into the time of a page
	Grid       bool

	Rows                  []*fileRow
	Sum                   userfs.Tree // of all pages, without bytes; zero if Unsorted
	Skipped               int
	First, Previous, Next string // URLs
	// The actions that some row allows.
	CanRemove, CanRestore bool
	// Whole is the version of the folder, if all of its pages can be selected at once.
	Whole fs.Version

	Unsorted  bool   // it is in the order of the bytes
	SortLimit int    // which the folder exceeds
	From      string // the name at which an unsorted page begins
	Found     userfs.Found
}

type fileRow struct {
	path  string // from fileList.dir
	key   string
	Name  string
	Where string // its folder, if the list has several
	Attr  *fs.Attr

	Thumb               string // its URL, relative as Link is
	Readable, Removable bool
	Reach               userfs.Reach // empty in the past
	Published           bool         // it has a public link that the user may see
	Needy               int          // the files below a folder that need a person
	Outcome             *fileOutcome // the most urgent; nil if there is none
}

// Link returns the escaped path from the list's folder.
func (row *fileRow) Link() string { return escapePath(row.path) }

// ID keeps a row the same element when the page changes, so that its tick stays with it.
func (row *fileRow) ID() string {
	sum := fnv.New64a()
	sum.Write([]byte(row.path))
	return strconv.FormatUint(sum.Sum64(), 36)
}

// Icon returns the class of the icon.
func (row *fileRow) Icon() string {
	switch {
	case row.Attr.IsDir():
		return "folder"
	case !row.Attr.IsRegular():
		return "link"
	}
	return string(preview.ByName(row.Name))
}

// Time returns when it was modified or, in the trash, deleted.
func (row *fileRow) Time() time.Time {
	if row.Attr.Ino.Partition() == fs.TrashIno.Partition() {
		return time.Unix(0, row.Attr.Ctime)
	}
	return time.Unix(0, row.Attr.Mtime)
}

// listParams are what the links of a list carry on.
var listParams = []string{"sort", "reverse", "view", "q", "thorough", "skip", "from", "after"}

func (r *request) newFileList(dir string, usual fileOrder) fileList {
	l := fileList{dir: dir, params: url.Values{}, parents: map[string]parentFolder{}, Order: usual}
	for _, name := range listParams {
		if value := r.field(name); value != "" {
			l.params.Set(name, value)
		}
	}
	if order := fileOrder(r.field("sort")); order == byName || order == bySize || order == byTime {
		l.Order = order
	}
	// The largest and the newest come first, unless that is reversed.
	l.Descending = (l.Order == byName) == l.params.Has("reverse")
	l.Query = strings.TrimSpace(r.field("q"))
	l.Thorough = l.params.Has("thorough")
	l.CanRestore = r.user.Writer() && l.InPast() && dir != userfs.Past
	return l
}

// Dir returns the escaped path of the list's folder.
func (l *fileList) Dir() string { return escapePath(l.dir) }

// Base is Dir with a final slash.
func (l *fileList) Base() string { return strings.TrimSuffix(l.Dir(), "/") + "/" }

// InPast reports whether the rows are in a snapshot or in the trash.
func (l *fileList) InPast() bool { return userfs.InPast(l.dir) }

// Params returns the query that leads back to this page.
func (l *fileList) Params() string { return l.params.Encode() }

// With returns the page's URL with pairs of a parameter and its value, which is empty for none.
func (l *fileList) With(pairs ...string) string {
	params := maps.Clone(l.params)
	for pair := range slices.Chunk(pairs, 2) {
		params.Del(pair[0])
		if pair[1] != "" {
			params.Set(pair[0], pair[1])
		}
	}
	return "?" + params.Encode()
}

type fileColumn struct {
	Order      fileOrder
	Label, URL string
	Sorted     string // the value of aria-sort
}

// Columns returns the headings that sort the list.
func (l *fileList) Columns() []fileColumn {
	columns := []fileColumn{
		{Order: byName, Label: "Name"},
		{Order: bySize, Label: "Size"},
		{Order: byTime, Label: "Modified"},
	}
	if userfs.InTrash(l.dir) {
		columns[2].Label = "Deleted"
	}
	if l.Unsorted {
		return columns
	}
	for i := range columns {
		c, reverse := &columns[i], ""
		if c.Order == l.Order {
			c.Sorted = "ascending"
			if l.Descending {
				c.Sorted = "descending"
			}
			if !l.params.Has("reverse") {
				reverse = "yes"
			}
		}
		c.URL = l.With("sort", string(c.Order), "reverse", reverse, "skip", "")
	}
	return columns
}

func (l *fileList) compare(a, b *fileRow) int {
	if a.Attr.IsDir() != b.Attr.IsDir() && !l.mixed {
		if a.Attr.IsDir() {
			return -1
		}
		return 1
	}
	var order int
	switch l.Order {
	case byName:
		order = strings.Compare(a.key, b.key)
	case bySize:
		order = cmp.Compare(a.Attr.Size, b.Attr.Size)
	case byTime:
		order = a.Time().Compare(b.Time())
	}
	if l.Descending {
		order = -order
	}
	if order != 0 {
		return order
	}
	return cmp.Or(strings.Compare(a.key, b.key), strings.Compare(a.path, b.path))
}

func (l *fileList) sort(rows []*fileRow) {
	for _, row := range rows {
		row.key = filename.Key(row.Name)
	}
	slices.SortFunc(rows, l.compare)
}

// sortAndCut sorts all rows, and keeps the page that the request asks for.
func (l *fileList) sortAndCut(rows []*fileRow) {
	for _, row := range rows {
		if row.Attr.IsDir() {
			l.Sum.Folders++
		}
	}
	l.Sum.Files = len(rows) - l.Sum.Folders
	l.sort(rows)
	start, _ := strconv.Atoi(l.params.Get("skip")) // else the first page
	start = max(start, 0)
	if start >= len(rows) {
		start = len(rows) - l.fitting(slices.Backward(rows))
	}
	end := start + l.fitting(slices.All(rows[start:]))
	l.Rows, l.Skipped = rows[start:end], start
	if start > 0 {
		l.Previous = l.With("skip", strconv.Itoa(start-l.fitting(slices.Backward(rows[:start]))))
	}
	if end < len(rows) {
		l.Next = l.With("skip", strconv.Itoa(end))
	}
}

// fitting returns how many of the rows a page has room for.
func (l *fileList) fitting(rows iter.Seq2[int, *fileRow]) (n int) {
	base := weightOf(l.dir)
	weight := 10 * base // the forms around the rows
	for _, row := range rows {
		weight += rowWeight + 2*base + 3*weightOf(row.path) + 2*weightOf(row.Name)
		if row.Attr.IsDir() { // it takes drops
			weight += base + weightOf(row.path)
		}
		if row.Where != "" {
			weight += rowWeight/2 + weightOf(row.Where)
		}
		if n == folderPage || n > 0 && weight > folderWeight {
			break
		}
		n++
	}
	return n
}

// weightOf estimates the bytes of a text that is escaped for a URL or for HTML.
func weightOf(text string) int {
	return len(escapePath(text)) + 4*(strings.Count(text, "&")+strings.Count(text, "+"))
}

// finish adds the pictures of the rows, and what the user may do with each.
func (l *fileList) finish(r *request) error {
	for _, row := range l.Rows {
		p := path.Dir(path.Join(l.dir, row.path))
		dir, known := l.parents[p]
		if !known {
			var err error
			if dir, err = r.parentAt(p); err != nil && !userfs.IsMissing(err) {
				return err
			}
			l.parents[p] = dir
		}
		row.Readable = r.user.files.MightRead(row.Attr)
		row.Removable = dir.editable && r.user.files.MayRemove(&dir.attr, row.Attr)
		l.CanRemove = l.CanRemove || row.Removable
	}
	if err := l.addReaches(r); err != nil {
		return err
	}
	if err := l.addPublicLinks(r); err != nil {
		return err
	}
	return l.addPictures(r)
}

// addReaches says of each row of the present whether it is private, shared or open to all.
func (l *fileList) addReaches(r *request) error {
	if l.InPast() {
		return nil
	}
	byFolder := map[string][]*fileRow{}
	for _, row := range l.Rows {
		if !row.Attr.Ino.IsPast() {
			dir := path.Dir(path.Join(l.dir, row.path))
			byFolder[dir] = append(byFolder[dir], row)
		}
	}
	for dir, rows := range byFolder {
		var attrs []*fs.Attr
		for _, row := range rows {
			attrs = append(attrs, row.Attr)
		}
		reaches, err := r.user.files.Reaches(r.Context(), dir, attrs)
		if err != nil && !userfs.IsMissing(err) {
			return err
		}
		for i, reach := range reaches {
			rows[i].Reach = reach
		}
	}
	return nil
}
