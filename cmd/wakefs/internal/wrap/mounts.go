package wrap

import (
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A path that leads into wakefs in the terminal is the same file in a call, and is never copied.
// This file fills the function's table of volumes with the mount points, and with the symbolic
// links on the way of each path that the flags, the command and its scripts name.

// translateFolders makes the paths in the options start at the root of wakefs.
func (b *builder) translateFolders() (err error) {
	if b.table, err = mountpoint.ReadTable(); err != nil {
		return err
	}

	o := &b.o
	o.In, o.Out = b.spellFolder(o.In), b.spellFolder(o.Out)
	o.Done, o.Failed = b.fromRoot(o.Done), b.fromRoot(o.Failed)
	o.Read, o.Write = mapped(o.Read, b.fromRoot), mapped(o.Write, b.fromRoot)

	// The relative names of these do not start at the working directory.
	ifAbsolute := func(p string) string {
		if path.IsAbs(p) {
			return b.fromRoot(p)
		}
		return p
	}
	o.Stdout = ifAbsolute(o.Stdout)
	o.Expect, o.Append = mapped(o.Expect, ifAbsolute), mapped(o.Append, ifAbsolute)

	// Mounts in /tmp, and those of other folders for containers, come and go. They must be named.
	for _, dir := range slices.Sorted(maps.Keys(b.table)) {
		shown := []string{b.table[dir]}
		if !isCovered(dir) && (o.sees(shown[0]) || withinAny(o.In, shown) || withinAny(o.Out, shown)) {
			b.addVolume(dir)
		}
	}

	b.Options = b.o
	current := b.inWakefs(b.roots[0])
	if !withinAny(current, []string{"/triggers"}) && !o.FromRoot { // no function may write there
		b.sharedDir = current
	}
	return nil
}

// inWakefs returns the path in wakefs to which an absolute path of the terminal leads, or "".
func (b *builder) inWakefs(local string) string {
	inside, _ := b.table.Locate(local)
	return inside
}

// fromRoot returns the path in wakefs for one that leads there, and any other as it is.
func (b *builder) fromRoot(p string) string {
	local, err := mountpoint.Abs(p)
	inside, mount := b.table.Locate(local)
	meansWakefs := path.IsAbs(p) && b.table[mount] == "/" && withinAny(p, []string{mount}) && exists(mount+mount)
	if p == "" || err != nil || inside == "" || meansWakefs {
		return p
	}

	b.addVolume(local)
	return inside
}

// spellFolder is fromRoot for the folder of a placeholder, which then keeps the user's spelling.
func (b *builder) spellFolder(p string) string {
	inside := b.fromRoot(p)
	if inside == p || b.o.FromRoot {
		return inside
	}

	local, _ := mountpoint.Abs(p) // fromRoot has got it
	b.makeDirect(local)
	if !b.keepsSpelling(p) {
		p = local
	}
	b.volumes = append(b.volumes, wake.Volume{Path: strings.TrimRight(p, "/"), Folder: inside, Spells: true})
	return inside
}

// keepsSpelling reports whether a call can follow a path as it was typed.
func (b *builder) keepsSpelling(p string) bool {
	return path.IsAbs(p) || (sameFile(".", b.roots[0]) && filepath.IsLocal(strings.TrimPrefix(p, "../")))
}

// makeDirect lets a path have the same real path in a call, unless its folder has one already.
func (b *builder) makeDirect(local string) {
	_, mount := b.table.Locate(local)
	isTaken := slices.ContainsFunc(b.volumes, func(v wake.Volume) bool { return v.Direct && v.Folder == b.table[mount] })
	if i := slices.IndexFunc(b.volumes, func(v wake.Volume) bool { return v.Path == mount }); i >= 0 && !isTaken {
		b.volumes[i].Direct = true
	}
}

// addVolume adds the mount point or link at which an absolute path enters wakefs.
func (b *builder) addVolume(local string) {
	for b.table[local] == "" && b.inWakefs(filepath.Dir(local)) != "" {
		local = filepath.Dir(local)
	}

	if !slices.ContainsFunc(b.volumes, func(v wake.Volume) bool { return v.Path == local && !v.Spells }) {
		b.volumes = append(b.volumes, wake.Volume{Path: local, Folder: b.inWakefs(local)})
	}
	if _, mount := b.table.Locate(local); mount != "" && !slices.Contains(b.mounts, mount) {
		b.mounts = append(b.mounts, mount)
		b.addVolume(mount)
	}
}

// entersWakefs reports whether a name is a mount point of wakefs, or a link from outside into it.
func (b *builder) entersWakefs(local string) bool {
	return b.inWakefs(local) != "" && (b.table[local] != "" || b.inWakefs(filepath.Dir(local)) == "")
}

// linkTo returns the entry for a path that leads into wakefs. It takes the way of the terminal.
func (b *builder) linkTo(label, local string) terminal.Entry {
	target, err := filepath.EvalSymlinks(local)
	if err != nil || target == local {
		target = b.inWakefs(local)
	} else {
		b.addVolume(target)
	}
	return terminal.Entry{Kind: terminal.Link, Path: label, Data: target}
}

// staysInWakefs reports whether a path that the command names is a file or folder of wakefs, and
// if so, lets the command find it. Code is copied, like all of a current folder in /triggers.
func (b *builder) staysInWakefs(local string) bool {
	inside := b.inWakefs(local)
	isBeside := b.inWakefs(b.roots[0]) != "" && withinAny(local, b.roots[:1])
	switch {
	case inside == "" || terminal.IsCode(local) || isProgram(headOf(local)):
		return false
	case isBeside && b.sharedDir == "":
		return false
	case isBeside:
		b.usesSharedDir = true
		return !isFolder(local) || slices.Contains([]string{b.o.In, b.o.Out, b.o.Done, b.o.Failed}, inside)
	}

	b.addVolume(local)
	if info, err := os.Stat(local); err == nil && info.Mode().IsRegular() && !b.o.sees(inside) {
		b.o.Read = append(b.o.Read, inside)
	}
	return true
}

// linkVolumes completes the table, and enters the volumes in the two folders into the record.
func (b *builder) linkVolumes() {
	for _, p := range captured(pathInText, b.allTexts()) {
		if b.inWakefs(p) != "" {
			b.addVolume(filepath.Clean(p))
		}
	}
	if b.sharedDir != "" && !b.InResults {
		b.shareCurrent()
	}

	for _, v := range b.volumes {
		label := b.labelOf(v.Path)
		if v.Spells || label == "" || b.folders[label] {
			continue
		}
		b.enter(b.linkTo(label, v.Path))
		if b.homeIsHere() && b.InResults {
			b.enter(b.linkTo(terminal.Home+label[len(terminal.Current):], v.Path))
		}
	}
}

// shareCurrent makes the current folder of the command the one in wakefs.
func (b *builder) shareCurrent() {
	b.addVolume(b.roots[0])
	b.makeDirect(b.roots[0])
	if !b.o.sees(b.sharedDir) {
		b.o.Write = append(b.o.Write, b.sharedDir)
	}
	if withinAny(b.sharedDir, []string{b.o.In}) {
		b.warn("the function's folder lies in --in, where the command finds its files too; move it away before you deploy it")
	}

	for _, name := range slices.Sorted(maps.Keys(b.origins)) {
		if top, _, _ := strings.Cut(name, "/"); withinAny(b.origins[name], b.roots[:1]) && (b.has("./"+top) || b.folders["./"+top]) {
			addOnce(&b.record.Pinned, top)
		}
	}
}

func mapped(words []string, form func(string) string) (formed []string) {
	for _, word := range words {
		formed = append(formed, form(word))
	}
	return formed
}

// isCovered reports whether the sandbox has a folder of its own above a local path.
func isCovered(local string) bool { return withinAny(local, []string{"/tmp", "/etc"}) }
