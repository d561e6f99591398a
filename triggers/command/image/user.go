package image

import (
	"cmp"
	"io"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// A User is whom the programs of an image take themselves for.
type User struct {
	UID, GID int
	Home     string
}

// userOf resolves USER, which is NAME or UID, and optionally a colon and a group, in a tree.
func userOf(root, text string) (u User, err error) {
	name, group, hasGroup := strings.Cut(text, ":")
	name = cmp.Or(name, "0")

	const uid, gid, home = 2, 3, 5 // as in passwd(5)
	account := findAccount(root, "/etc/passwd", name)
	u.Home = cmp.Or(account[home], "/")
	if u.UID, err = parseID(account[uid], name); err != nil {
		return u, err
	}

	if hasGroup {
		u.GID, err = parseID(findAccount(root, "/etc/group", group)[uid], group)
	} else {
		u.GID, err = parseID(account[gid], "0")
	}
	return u, err
}

// parseID returns the ID of an account, or else the name itself as a number.
func parseID(id, name string) (int, error) {
	n, err := strconv.ParseUint(cmp.Or(id, name), 10, 31)
	if err != nil {
		return 0, faultf("the image's USER names %q, which its /etc/passwd or /etc/group lacks; correct the image", name)
	}
	return int(n), nil
}

// findAccount returns the fields of the line with a name or ID. They are empty if there is none.
func findAccount(root, file, name string) []string {
	const fields = 7
	for line := range strings.Lines(readWithin(root, file)) {
		parts := strings.Split(strings.TrimSpace(line)+strings.Repeat(":", fields), ":")
		if parts[0] == name || parts[2] == name {
			return parts
		}
	}
	return make([]string, fields)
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
