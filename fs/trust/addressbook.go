package trust

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// addressBook is stored beside an identity, so that a machine finds its file system while the node
// in its command is unreachable. It is only a hint: every node is verified when it is dialed.
type addressBook struct {
	Named []string `json:"named"` // the addresses that commands have used
	Nodes []string `json:"nodes"` // the addresses that the nodes advertised
}

const (
	identityExt = ".pem"
	bookExt     = ".nodes"
)

func bookPath(identityPath string) string {
	return strings.TrimSuffix(identityPath, identityExt) + bookExt
}

// readBook returns the address book of an identity. One that is missing or corrupt is empty.
func readBook(identityPath string) (book addressBook) {
	if b, err := os.ReadFile(bookPath(identityPath)); err != nil || json.Unmarshal(b, &book) != nil {
		return addressBook{}
	}
	return book
}

// Addresses returns the saved addresses of the file system's nodes, and when they were saved.
func (id *Identity) Addresses() (nodes []string, saved time.Time) {
	if info, err := os.Stat(bookPath(id.path)); err == nil {
		saved = info.ModTime()
	}
	return readBook(id.path).Nodes, saved
}

// SaveAddresses records the addresses of the nodes, and that commands use named for this file
// system.
func (id *Identity) SaveAddresses(named string, nodes []string) error {
	book := readBook(id.path)
	book.Nodes = nodes
	if !slices.Contains(book.Named, named) {
		book.Named = append(book.Named, named)
	}
	b, err := json.Marshal(book)
	if err == nil {
		err = replaceFile(bookPath(id.path), append(b, '\n'))
	}
	if err != nil {
		return fmt.Errorf("saving the addresses of the nodes: %w", err)
	}
	return nil
}

// findByAddress returns the path of the identity in dir that was last used with addr, or "".
func findByAddress(dir, addr string) (identityPath string) {
	entries, _ := os.ReadDir(dir) // an unreadable directory has no identities
	var newest time.Time
	for _, e := range entries {
		base, isBook := strings.CutSuffix(e.Name(), bookExt)
		info, err := e.Info()
		if !isBook || err != nil || info.ModTime().Before(newest) {
			continue
		}
		candidate := filepath.Join(dir, base+identityExt)
		if book := readBook(candidate); slices.Contains(book.Named, addr) || slices.Contains(book.Nodes, addr) {
			identityPath, newest = candidate, info.ModTime()
		}
	}
	return identityPath
}

// Remembers reports whether an identity in dir was used with a node at addr.
func Remembers(dir, addr string) bool { return findByAddress(dir, addr) != "" }
