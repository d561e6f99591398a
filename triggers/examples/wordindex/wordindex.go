// Keeps a search index of the text files below In. words*/WORD in Out lists the files that contain
// a word, and how often. This finds every text that mentions a garden, most frequent first:
//
//	sort -rn /index/words*/garden
//
// The folders words, words2 and so on are volumes of 1,000 texts each, so that a change costs no
// more in a large index than in a small one.
//
// The index is world-readable, so it includes only world-readable files. Those of a folder that
// you make private leave it. After you open a folder again, add them with:
//
//	wakefs function run wordindex --over '/docs/FOLDER/**/*.{txt,md,TXT,MD}'
//
//wake:on ready,remove,rename ${In}/**/*.{txt,md,TXT,MD} !${Out}/files/*
//wake:on attrib ${In}/** !${Out}/files/*
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:batch 50 1s
//wake:budget cpu=2m wall=10m memory=256MiB read=1GiB write=1GiB ops=1000000
//wake:concurrency 1
package wordindex

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"path"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// The folder whose text files are indexed.
	//
	//wake:param folder
	In = "/docs"
	// Where the index is kept.
	//
	//wake:param folder
	Out = "/index"
	// The encoding of texts without a byte order mark, such as windows-1252 or shift_jis.
	//
	//wake:param encoding
	Encoding = "utf-8"
)

// maxWords limits how many distinct words of a file are indexed; the most frequent are kept. Each
// word is a file, and one invocation can write only so many.
const maxWords = 20_000

// volumeSize is the number of files in a volume. It bounds the lists that a change rewrites.
const volumeSize = 1000

// volumeKey has a file's volume, among the counts of its words. Release 0.7.0 had only volume 1.
const volumeKey = "/volume"

// counts maps words or file names to numbers of occurrences.
type counts map[string]int

// An update collects the changes of one call.
type update struct {
	room     counts            // how many more files each volume takes, by number; omits the full ones
	lists    map[string]counts // the new counts of files, by the path of a word's list
	outdated map[string]bool   // the lists that have old counts of those files
}

// HandleBatch updates the index to match the current state of the events' files.
func HandleBatch(c *wake.Context, events []wake.Event) error {
	if err := c.SetEncoding(Encoding); err != nil {
		return err
	}
	room, err := loadRoom(c)
	if err != nil {
		return err
	}

	u := &update{room: room, lists: map[string]counts{}, outdated: map[string]bool{}}
	for _, e := range events {
		file := e.Path
		if e.Type == wake.Rename {
			file = e.OldPath // the new path gets its own arrive event
		}
		if !strings.HasPrefix(file+"/", strings.TrimSuffix(In, "/")+"/") {
			continue
		}

		index := u.index
		if e.Type == wake.Attrib {
			index = u.followRights
		}
		err := index(c, file)
		if errors.Is(err, wake.ErrFormat) {
			c.Log(err)
			err = c.Reject(e, wake.ReasonOf(err))
		}
		if err != nil {
			return err
		}
	}
	return u.store(c)
}

func (u *update) index(c *wake.Context, file string) error {
	words, err := wordsOf(c, file)
	if err != nil && !errors.Is(err, wake.ErrFormat) {
		return err
	}
	return cmp.Or(u.compare(c, file, words), err) // an unreadable text leaves the index
}

// followRights indexes a text again whose permissions may have changed, or the texts in a folder
// that is private.
func (u *update) followRights(c *wake.Context, name string) error {
	info, err := c.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.IsDir() && info.Mode()&0o001 != 0 {
		return nil
	}
	if err != nil {
		return err
	}

	return c.Walk(name, func(file string, info wake.FileInfo) error {
		isText := slices.Contains([]string{".txt", ".md", ".TXT", ".MD"}, path.Ext(file))
		if !isText || info.IsDir() || path.Dir(file) == path.Join(Out, "files") {
			return nil
		}
		if err := u.index(c, file); !errors.Is(err, wake.ErrFormat) { // its arrival has rejected it
			return err
		}
		return nil
	})
}

// wordsOf returns the words to index for a file: none if it is private or does not exist.
func wordsOf(c *wake.Context, file string) (counts, error) {
	public, err := isPublic(c, file)
	if err != nil || !public {
		return nil, err
	}
	words, err := c.Words(file)
	if err != nil && !errors.Is(err, wake.ErrIsDir) {
		return nil, err
	}
	if len(words) > maxWords {
		for _, word := range ranked(words)[maxWords:] {
			delete(words, word)
		}
	}
	return words, nil
}

// isPublic reports whether a file exists and all users can read it, which requires that they can
// enter its parent folders.
func isPublic(c *wake.Context, file string) (bool, error) {
	for need := fs.FileMode(0o004); ; need = 0o001 {
		info, err := c.Stat(file)
		if errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}
		if err != nil || info.Mode()&need == 0 {
			return false, err
		}
		if file == "/" {
			return true, nil
		}
		file = path.Dir(file)
	}
}

// compare notes the differences between a file's words and those last indexed, which are kept in
// the folder files of Out.
func (u *update) compare(c *wake.Context, file string, words counts) error {
	memo := url.PathEscape(file)
	if len(memo) > 255 { // the maximum length of a file name
		memo = fmt.Sprintf("%x", sha256.Sum256([]byte(file)))
	}
	memo = path.Join(Out, "files", memo)
	old, err := load(c, memo)
	if err != nil {
		return err
	}
	from := max(old[volumeKey], 1)
	delete(old, volumeKey)
	if maps.Equal(old, words) {
		return nil
	}

	if len(old) > 0 {
		u.room[strconv.Itoa(from)]++
	}
	to := from
	if len(words) > 0 {
		to = u.takeRoom(c, from)
	}

	for word, n := range old {
		if to != from || words[word] != n {
			u.outdated[u.set(from, word, file, 0)] = true
		}
	}
	for word, n := range words {
		if to != from || old[word] != n {
			u.set(to, word, file, n)
		}
	}

	if len(words) == 0 {
		return c.RemoveAll(memo)
	}
	words[volumeKey] = to
	return save(c, memo, words)
}

// set notes a file's count in the list of a word, and returns the path of the list.
func (u *update) set(volume int, word, file string, n int) string {
	list := path.Join(folderOf(volume), word)
	if u.lists[list] == nil {
		u.lists[list] = counts{}
	}
	u.lists[list][file] = n
	return list
}

func folderOf(volume int) string {
	if volume == 1 {
		return path.Join(Out, "words")
	}
	return path.Join(Out, fmt.Sprint("words", volume))
}

// loadRoom reads the room of the volumes. The only volume of release 0.7.0 may have less than none.
// Its files then move to other volumes as they change.
func loadRoom(c *wake.Context) (counts, error) {
	if c.Exists(path.Join(Out, "room")) {
		return load(c, path.Join(Out, "room"))
	}
	indexed, err := c.ReadDir(path.Join(Out, "files"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return counts{"1": volumeSize - len(indexed)}, nil
}

// takeRoom returns the volume for a file: the preferred one, another with room, or a new one.
func (u *update) takeRoom(c *wake.Context, preferred int) int {
	name := strconv.Itoa(preferred)
	if u.room[name] <= 0 && len(u.room) > 0 {
		name = ranked(u.room)[0]
	}
	for n := 1; u.room[name] <= 0; n++ {
		name = strconv.Itoa(n)
		if _, known := u.room[name]; !known && !c.Exists(folderOf(n)) {
			u.room[name] = volumeSize
			c.Logf("%s is a new volume; search all of them, with sort -rn %s*/WORD", folderOf(n), folderOf(1))
		}
	}

	u.room[name]--
	volume, _ := strconv.Atoi(name) // it was formatted here, or by an earlier call
	return volume
}

// store writes the changed lists. A list that only gains files is not read.
func (u *update) store(c *wake.Context) error {
	for list, files := range u.lists {
		change := extend
		if u.outdated[list] {
			change = rewrite
		}
		if err := change(c, list, files); err != nil {
			return err
		}
	}

	if len(u.lists) == 0 {
		return nil
	}
	maps.DeleteFunc(u.room, func(_ string, n int) bool { return n == 0 })
	return save(c, path.Join(Out, "room"), u.room)
}

// extend adds files to a word's list.
func extend(c *wake.Context, list string, files counts) error {
	w, err := c.Append(list)
	if err != nil {
		return err
	}
	_, err = w.WriteString(format(files))
	return errors.Join(err, w.Close())
}

// rewrite replaces the counts of the given files in a word's list.
func rewrite(c *wake.Context, list string, files counts) error {
	all, err := load(c, list)
	if err != nil {
		return err
	}
	for file, n := range files {
		if n == 0 {
			delete(all, file)
		} else {
			all[file] = n
		}
	}
	if len(all) == 0 {
		return c.RemoveAll(list)
	}
	return save(c, list, all)
}

// load reads lines of a count and a name. A name that contains a newline is quoted.
func load(c *wake.Context, file string) (counts, error) {
	all := counts{}
	data, err := c.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	}
	if err != nil {
		return nil, err
	}
	for _, line := range strings.Split(string(data), "\n") {
		number, name, ok := strings.Cut(line, " ")
		if !ok {
			continue
		}
		n, err := strconv.Atoi(number)
		if err == nil && strings.HasPrefix(name, `"`) {
			name, err = strconv.Unquote(name)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		all[name] = n
	}
	return all, nil
}

func save(c *wake.Context, file string, all counts) error {
	return c.WriteFile(file, []byte(format(all)))
}

func format(all counts) string {
	var out strings.Builder
	for _, name := range ranked(all) {
		line := name
		if strings.Contains(name, "\n") {
			line = strconv.Quote(name)
		}
		out.WriteString(strconv.Itoa(all[name]) + " " + line + "\n")
	}
	return out.String()
}

// ranked returns the names sorted by count, largest first.
func ranked(all counts) []string {
	names := make([]string, 0, len(all))
	for name := range all {
		names = append(names, name)
	}
	sort.Slice(names, func(i, j int) bool {
		if all[names[i]] != all[names[j]] {
			return all[names[i]] > all[names[j]]
		}
		return names[i] < names[j]
	})
	return names
}
