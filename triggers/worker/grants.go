package worker

import (
	"fmt"
	"slices"
	"strings"
)

// Besides its grants, Pool.Runnable lists what limits them, each as one of these beginnings and its
// text. The list travels between nodes. Releases up to 0.7.0 take such an entry for a grant that no
// script needs.
const (
	noSandbox  = "--no-sandbox " // why no program can run
	restricted = "--restricted " // a grant that is only for root, and for the users that follow
	forUser    = "--for-user "   // a user ID, a space and such a grant
	unusable   = "--unusable "   // a grant that cannot be used at present, a line break and the reason
)

// Grants reports whether a list from Pool.Runnable gives a grant to the functions of a user.
func Grants(runnable []string, grant string, user uint32) bool {
	return slices.Contains(runnable, entryOf(grant, user)) && isFor(runnable, grant, user)
}

// isFor reports whether no restriction keeps a grant from a user.
func isFor(runnable []string, grant string, user uint32) bool {
	forAll := !strings.HasPrefix(grant, GrantPath) || !slices.Contains(runnable, restricted+grant)
	return forAll || user == 0 || slices.Contains(runnable, userEntry(grant, user))
}

// SandboxFailure returns the reason why no program can run, if a list from Pool.Runnable has one.
func SandboxFailure(runnable []string) string { return reasonAfter(runnable, noSandbox) }

// GrantFailure returns the reason why a node cannot use a grant that it gives to a user, if a list
// from Pool.Runnable has one. Other users get none, because it tells of a path that may be private.
func GrantFailure(runnable []string, grant string, user uint32) string {
	if !isFor(runnable, grant, user) {
		return ""
	}
	return reasonAfter(runnable, unusable+entryOf(grant, user)+"\n")
}

func reasonAfter(runnable []string, prefix string) string {
	for _, entry := range runnable {
		if reason, ok := strings.CutPrefix(entry, prefix); ok {
			return reason
		}
	}
	return ""
}

// entryOf returns a grant as a node lists it that gives it to a user.
func entryOf(grant string, user uint32) string {
	if strings.HasPrefix(grant, GrantImage) {
		return userEntry(grant, user)
	}
	return grant
}

func userEntry(grant string, user uint32) string { return fmt.Sprintf("%s%d %s", forUser, user, grant) }

// restrictions returns the entries that restrict a grant to some users.
func restrictions(grant string, users []uint32) []string {
	list := []string{restricted + grant}
	for _, user := range slices.Compact(slices.Sorted(slices.Values(users))) {
		list = append(list, userEntry(grant, user))
	}
	return list
}
