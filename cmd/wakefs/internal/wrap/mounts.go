package wrap

import (
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/triggers/terminal"
)

// In a terminal, the files of wakefs are below its mount point. Users may name them so, in flags,
// in arguments and in scripts.

// fromRoot returns the path in wakefs for one through a mount point, and any other as it is.
func fromRoot(p string) string {
	if inside, ok := mountpoint.Inside(p); ok {
		return inside
	}
	return p
}

// translateFolders makes the paths in the options start at the root of wakefs.
func (o *Options) translateFolders() {
	for _, p := range []*string{&o.In, &o.Out, &o.Done, &o.Failed} {
		*p = fromRoot(*p)
	}
	o.Read, o.Write = mapped(o.Read, fromRoot), mapped(o.Write, fromRoot)

	// The relative names of these do not start at the working directory.
	ifAbsolute := func(p string) string {
		if path.IsAbs(p) {
			return fromRoot(p)
		}
		return p
	}
	o.Stdout = ifAbsolute(o.Stdout)
	o.Expect, o.Append = mapped(o.Expect, ifAbsolute), mapped(o.Append, ifAbsolute)
}

func mapped(words []string, form func(string) string) (formed []string) {
	for _, word := range words {
		formed = append(formed, form(word))
	}
	return formed
}

// throughMount returns the path in wakefs for an argument that leads through a mount point into one
// of the function's folders. A script there is copied like any other.
func (b *builder) throughMount(value string) (inside string, ok bool) {
	isTypedInMount := !path.IsAbs(value) && mountpoint.PathHint(b.roots[0]+"/") != ""
	inside, ok = mountpoint.Inside(value)
	if !ok || isTypedInMount || !b.o.sees(inside) || isCode(value, headOf(value)) {
		return "", false
	}

	if strings.HasSuffix(value, "/") {
		inside += "/"
	}
	return inside, true
}

// isBehindMount reports whether a path of the home folder is in a mount of wakefs below that.
func (b *builder) isBehindMount(local string) bool {
	return mountpoint.PathHint(local+"/") != "" && mountpoint.PathHint(b.home+"/") == ""
}

// linkMounts makes the terminal's mount points lead to the root of wakefs.
func (b *builder) linkMounts() error {
	mounts, err := mountpoint.Roots()
	if err != nil {
		return err
	}

	for _, dir := range mounts {
		if label := b.labelOf(dir); label != "" && !b.folders[label] {
			b.enter(terminal.Entry{Kind: terminal.Link, Path: label, Data: "/"})
		}
	}
	b.record.Mounts = slices.DeleteFunc(mounts, isCovered)
	b.mounts = b.record.Mounts
	return nil
}

// isCovered reports whether the sandbox has a folder of its own above a local path.
func isCovered(local string) bool { return withinAny(local, []string{"/tmp", "/etc"}) }
