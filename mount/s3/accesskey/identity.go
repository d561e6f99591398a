package accesskey

import (
	"fmt"
	"os/user"
	"slices"
	"strconv"
	"strings"
)

// FormatIdentity returns UID:GID[:GID…].
func FormatIdentity(uid uint32, gids []uint32) string {
	s := fmt.Sprint(uid)
	for _, gid := range gids {
		s += fmt.Sprint(":", gid)
	}
	return s
}

// ParseIdentity parses a user's name, or UID[:GID[:GID…]]. Without groups, a user gets those that
// this machine knows for it, or else the group with its own number.
func ParseIdentity(s string) (uid uint32, gids []uint32, err error) {
	ids := strings.Split(s, ":")
	if len(ids) == 1 {
		u, err := user.LookupId(s)
		if _, notNumber := strconv.Atoi(s); notNumber != nil {
			if u, err = user.Lookup(s); err != nil {
				return 0, nil, err
			}
		}
		ids = []string{s, s}
		if err == nil {
			more, err := u.GroupIds()
			if err != nil {
				return 0, nil, err
			}
			ids = append([]string{u.Uid, u.Gid}, slices.DeleteFunc(more, func(g string) bool { return g == u.Gid })...)
		}
	}
	for _, id := range ids {
		n, err := strconv.ParseUint(id, 10, 32)
		if err != nil {
			return 0, nil, fmt.Errorf("%q is not a number", id)
		}
		gids = append(gids, uint32(n))
	}
	return gids[0], gids[1:], nil
}
