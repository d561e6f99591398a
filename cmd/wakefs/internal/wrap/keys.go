package wrap

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// A private key is copied only if --with names it. Any other is recorded as left out, so a call
// that reads it fails.

var (
	keyPath = regexp.MustCompile(`/(?:\.gnupg|\.ssh|\.aws|\.config/rclone)(?:/|$)|\.(?:key|p12|pfx|jks|kdbx)$`)
	keyText = regexp.MustCompile(`-----BEGIN [A-Z ]*PRIVATE KEY|AGE-SECRET-KEY-|PuTTY-User-Key-File-`)
)

// isKey reports whether a path is a file with a private key. A script may only look for one.
func isKey(local string) bool {
	info, err := os.Stat(local)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}

	head := headOf(local)
	isProgramText := isCode(local, head) || terminal.IsCode(local) || isProgram(head)
	return !isProgramText && (keyPath.MatchString(local) || keyText.MatchString(head))
}

// withholdsKey reports whether a path is a key that --with does not name, and if so, notes it for
// warnOfKeys. A folder names its keys only if it is made for them, as ~/.ssh is.
func (b *builder) withholdsKey(local string) bool {
	namesIt := func(word string) bool {
		with, err := b.locate(word)
		return err == nil && (with == local || (keyPath.MatchString(with) && withinAny(local, []string{with})))
	}
	if !isKey(local) || slices.ContainsFunc(b.o.With, namesIt) || b.o.Earlier[local] != "" {
		return false
	}
	addOnce(&b.keys, local)
	return true
}

// refuseKey is for a key that the command or a script names.
func (b *builder) refuseKey(local string) {
	if label := b.labelOf(local); !b.record.Owns(label) {
		name := ShellWord(strings.TrimPrefix(label, terminal.Current))
		b.differs("the command names "+name+", which has a private key", "--with "+name+", to copy it into the function", "--without "+name)
	}
	b.keys = slices.DeleteFunc(b.keys, func(p string) bool { return p == local })
}

// leavesOutKeys reports whether a path has private keys, and if so, notes it for warnOfKeys.
func (b *builder) leavesOutKeys(local string) bool {
	hasKey := slices.ContainsFunc(b.tree(local, manyNames), func(f found) bool { return isKey(local + f.below) })
	if !keyPath.MatchString(local) && !hasKey {
		return false
	}
	addOnce(&b.keys, local)
	return true
}

// warnOfKeys names the keys that the command may use, and about which the user has not decided.
func (b *builder) warnOfKeys() {
	for _, local := range b.keys {
		label := b.labelOf(local)
		isPartlyNamed := isFolder(local) && slices.ContainsFunc(b.named, func(p string) bool { return withinAny(p, []string{local}) })
		if !isPartlyNamed && !b.has(label) && !b.record.Owns(label) {
			b.warn("the command may need %s, which has private keys and is left out; "+
				"to copy them into the function, add --with %[1]s", ShellWord(strings.TrimPrefix(label, terminal.Current)))
		}
	}
}
