// Keeps a search index of the text files below In. words/WORD in Out lists the files that contain a
// word and how often, most frequent first. For example, cat /index/words/garden finds every text
// that mentions a garden.
//
// The index is world-readable, so it includes only world-readable files. After you make a folder
// private, update the index with:
//
//	wakefs function run wordindex --over '/docs/FOLDER/**'
//
//wake:on ready,remove,rename,attrib ${In}/**/*.{txt,md,TXT,MD} !${Out}/files/*
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:batch 50 1s
//wake:budget cpu=30s wall=300s memory=256MiB read=1GiB write=1GiB ops=1000000
//wake:concurrency 1
package wordindex

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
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
)

// maxWords limits how many distinct words of a file are indexed; the most frequent are kept. Each
// word is a file, and one invocation can write only so many.
const maxWords = 20_000

// counts maps words or file names to numbers of occurrences.
type counts map[string]int

// HandleBatch updates the index to match the current state of the events' files.
func HandleBatch(c *wake.Context, events []wake.Event) error {
	changes := map[string]counts{} // by word, then by file
	for _, e := range events {
		file := e.Path
		if e.Type == wake.Rename {
			file = e.OldPath // the new path gets its own arrive event
		}
		if !strings.HasPrefix(file, strings.TrimSuffix(In, "/")+"/") {
			continue
		}
		words, err := wordsOf(c, file)
		if err != nil {
			return err
		}
		if err := compare(c, file, words, changes); err != nil {
			return err
		}
	}
	for word, files := range changes {
		if err := set(c, word, files); err != nil {
			return err
		}
	}
	return nil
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

// compare adds to changes the differences between a file's words and those last indexed, which are
// kept in the folder files of Out.
func compare(c *wake.Context, file string, words counts, changes map[string]counts) error {
	memo := url.PathEscape(file)
	if len(memo) > 255 { // the maximum length of a file name
		memo = fmt.Sprintf("%x", sha256.Sum256([]byte(file)))
	}
	memo = path.Join(Out, "files", memo)
	old, err := load(c, memo)
	if err != nil {
		return err
	}
	change := func(word string, n int) {
		if changes[word] == nil {
			changes[word] = counts{}
		}
		changes[word][file] = n
	}
	for word := range old {
		if words[word] == 0 {
			change(word, 0)
		}
	}
	for word, n := range words {
		if old[word] != n {
			change(word, n)
		}
	}
	if len(words) == 0 {
		return c.RemoveAll(memo)
	}
	return save(c, memo, words)
}

// set updates the counts of the given files in a word's list.
func set(c *wake.Context, word string, files counts) error {
	list := path.Join(Out, "words", word)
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
	var out strings.Builder
	for _, name := range ranked(all) {
		line := name
		if strings.Contains(name, "\n") {
			line = strconv.Quote(name)
		}
		out.WriteString(strconv.Itoa(all[name]) + " " + line + "\n")
	}
	return c.WriteFile(file, []byte(out.String()))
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
