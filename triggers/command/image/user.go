package image

import (
	"cmp"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// A User is whom the programs of an image run as.
type User struct {
	UID, GID int
	Groups   []int // all of them, beginning with GID
	Home     string
}

// The fields of passwd(5) and group(5).
const (
	fieldName, fieldID  = 0, 2
	fieldGID, fieldHome = 3, 5
	fieldMembers        = 3
	fieldCount          = 7
)

// User resolves the text of --user as Docker does, or the image's USER if that text is empty.
func (t *Tree) User(text string) (User, error) { return userOf(t.Root, cmp.Or(text, t.Config.User)) }

// userOf resolves NAME or UID, and optionally a colon and a group, in a tree.
func userOf(root, text string) (u User, err error) {
	name, group, _ := strings.Cut(text, ":")
	name = cmp.Or(name, "0")

	account := findAccount(readAccounts(root, "/etc/passwd"), name)
	u.Home = cmp.Or(account[fieldHome], "/")
	if u.UID, err = parseID(account[fieldID], name); err != nil {
		return u, err
	}

	groups := readAccounts(root, "/etc/group")
	if group != "" { // the user then has no other
		u.GID, err = parseID(findAccount(groups, group)[fieldID], group)
		u.Groups = []int{u.GID}
		return u, err
	}

	u.GID, err = parseID(account[fieldGID], "0")
	u.Groups = []int{u.GID}
	for _, g := range groups {
		isMember := account[fieldName] != "" && slices.Contains(strings.Split(g[fieldMembers], ","), account[fieldName])
		if id, invalid := parseID(g[fieldID], ""); isMember && invalid == nil && !slices.Contains(u.Groups, id) {
			u.Groups = append(u.Groups, id)
		}
	}
	return u, err
}

// parseID returns the ID of an account, or else the name itself as a number.
func parseID(id, name string) (int, error) {
	n, err := strconv.ParseUint(cmp.Or(id, name), 10, 31)
	if err != nil {
		return 0, faultf("--user or the image's USER names %q, which its /etc/passwd or /etc/group lacks; correct that name", name)
	}
	if n >= IDCount {
		return 0, faultf("the ID of %q is not below %d; correct the image's USER, or --user", name, IDCount)
	}
	return int(n), nil
}

// readAccounts returns at least fieldCount fields for each line of a file.
func readAccounts(root, file string) (accounts [][]string) {
	const most = 20_000
	for line := range strings.Lines(readWithin(root, file)) {
		line = strings.TrimSpace(line)
		if line != "" && len(accounts) < most {
			accounts = append(accounts, strings.SplitN(line+strings.Repeat(":", fieldCount), ":", fieldCount+1))
		}
	}
	return accounts
}

// findAccount returns the account with a name or ID. Its fields are empty if there is none.
func findAccount(accounts [][]string, name string) []string {
	field := fieldName
	if _, err := strconv.Atoi(name); err == nil {
		field = fieldID
	}
	if i := slices.IndexFunc(accounts, func(a []string) bool { return a[field] == name }); i >= 0 {
		return accounts[i]
	}
	return make([]string, fieldCount)
}

// readWithin returns the beginning of a file of a tree, or "" if the tree has no such file.
func readWithin(root, name string) string {
	const most = 1 << 20 // bytes

	dir, err := unix.Open(root, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return ""
	}
	defer unix.Close(dir)
	fd, err := unix.Openat2(dir, name, &unix.OpenHow{Flags: unix.O_RDONLY | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT})
	if err != nil {
		return ""
	}

	file := os.NewFile(uintptr(fd), name)
	defer file.Close()
	text, _ := io.ReadAll(io.LimitReader(file, most)) // a folder has no accounts
	return string(text)
}
