package wrap

import (
	"context"
	"fmt"
	"os"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/triggers/command/image"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A command in an image gets nothing of the terminal, so its function is only the Go file.

// An Archive is the file of a function's image on this machine.
type Archive struct {
	Path  string // absolute
	Stamp string // changes with its content
}

func stampOf(file string) string {
	info, err := os.Stat(file)
	if err != nil {
		return ""
	}
	return fmt.Sprint(info.Size(), " ", info.ModTime().UnixNano())
}

// IsChanged reports whether the file has another content now. One that is gone has not.
func (a *Archive) IsChanged() bool { return !slices.Contains([]string{"", a.Stamp}, stampOf(a.Path)) }

// imageSteps returns the steps of New for a command in an image.
func (b *builder) imageSteps() []func() error {
	b.InResults = true
	return []func() error{
		b.translateFolders, b.checkOptions, b.checkSchedule, b.checkUnit, b.checkHotFolder, b.checkAppends,
		b.findArchive, b.addVolumes, b.readArchive, b.checkContainer,
	}
}

// findArchive accepts a path that leads into wakefs, or that starts at its root.
func (b *builder) findArchive() error {
	local, err := mountpoint.Abs(b.o.Image)
	if err != nil {
		return err
	}
	if b.inWakefs(local) == "" && !exists(local) && path.IsAbs(b.o.Image) {
		local = b.table.Find(b.o.Image)
	}

	switch {
	case !exists(local):
		return usagef("--image %s: there is no such file; wakefs pulls nothing from a registry, so save the image into the mount:\n"+
			"  docker save -o MOUNT/images/NAME.tar IMAGE", ShellWord(b.o.Image))
	case b.inWakefs(local) == "":
		return usagef("--image %s is not in wakefs, where the nodes read it; copy it into the mount, and name that copy", ShellWord(b.o.Image))
	case isFolder(local):
		return usagef("--image %s is a folder; name an archive, as `docker save -o FILE IMAGE` writes it", ShellWord(b.o.Image))
	}
	b.archive = &Archive{Path: local, Stamp: stampOf(local)}
	return nil
}

// localOf returns where the archive's mount has a path of wakefs, or "" if it does not show that.
func (b *builder) localOf(inside string) string {
	_, mount := b.table.Locate(b.archive.Path)
	return b.table.Spell(mount, inside)
}

// addVolumes replaces the volumes of the terminal by those of --volume.
func (b *builder) addVolumes() error {
	var volumes []wake.Volume
	for _, word := range b.o.Volumes {
		if word == "{dir}:{dir}" || word == "{out}:{out}" { // the container has these anyway
			continue
		}

		v, err := b.parseVolume(word)
		if err != nil {
			return usagef("--volume %s: %v", ShellWord(word), err)
		}
		volumes = append(volumes, v)
	}
	b.volumes, b.mounts = volumes, nil
	return nil
}

// volumeOptions are those of Docker. Its labels for SELinux mean nothing here.
var volumeOptions = regexp.MustCompile(`:(?:ro|rw|z|Z)(?:,(?:ro|rw|z|Z))?$`)

func (b *builder) parseVolume(word string) (v wake.Volume, err error) {
	options := volumeOptions.FindString(word)
	word, v.ReadOnly = strings.TrimSuffix(word, options), strings.Contains(options, "ro")
	colon := strings.LastIndex(word, ":/")
	if colon < 1 || strings.Contains(word[colon+1:], ":") || len(placeholdersIn(word[colon:])) > 0 {
		return v, fmt.Errorf("write FOLDER:PATH or FOLDER:PATH:ro, with a fixed, absolute PATH in the container, as in '{dir}:/data'")
	}
	v.Folder, v.Path = word[:colon], path.Clean(word[colon+1:])

	if err := b.checkBraces(v.Folder); err != nil {
		return v, err
	}
	if slices.ContainsFunc([]string{"{dir}", "{out}", "{file}"}, func(p string) bool { return strings.HasPrefix(v.Folder, p) }) {
		return v, nil
	}

	given := v.Folder
	v.Folder = path.Clean(b.fromRoot(given))
	local := b.localOf(v.Folder)
	isMissing := local != "" && !exists(local) && !b.o.sees(v.Folder)
	switch {
	case !path.IsAbs(v.Folder) || len(placeholdersIn(given)) > 0 || (isMissing && given == v.Folder && exists(given)):
		return v, fmt.Errorf("%s is not in wakefs; name {dir}, {out}, {file} or a folder in the mount, and copy its files there", given)
	case isMissing && v.ReadOnly:
		return v, fmt.Errorf("wakefs has no %s; create it first", v.Folder)
	case slices.Contains([]string{b.o.In, b.o.Out}, v.Folder):
	case v.ReadOnly:
		addOnce(&b.o.Read, v.Folder)
	case exists(local) && !isFolder(local):
		return v, fmt.Errorf("%s is a file; add :ro, or name its folder", v.Folder)
	default:
		addOnce(&b.o.Write, v.Folder)
	}
	return v, nil
}

// readArchive pins the image, and completes the command as `docker run` does.
func (b *builder) readArchive() error {
	file, err := os.Open(b.archive.Path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := image.Inspect(context.Background(), file)
	if err != nil {
		return fmt.Errorf("--image %s: %w", ShellWord(b.o.Image), err)
	}

	b.Image = &script.Image{Path: b.inWakefs(b.archive.Path), Digest: info.Digest, User: b.o.User}
	if arch := info.Config.Architecture; arch != runtime.GOARCH {
		b.warn("the image is for %q, and this machine has %s; only nodes with that architecture take calls", arch, runtime.GOARCH)
	}

	entrypoint, command := mapped(info.Config.Entrypoint, withoutPlaceholders), mapped(info.Config.Cmd, withoutPlaceholders)
	if b.o.Entrypoint != nil {
		entrypoint, command = image.EntrypointOf(*b.o.Entrypoint), nil
	}
	if len(b.o.Command) > 0 {
		command = b.o.Command
	}
	b.Command = slices.Concat(entrypoint, command)
	if len(b.Command) == 0 {
		return usagef("the image has no ENTRYPOINT or CMD to run; add -- and a command")
	}

	b.codeFirst = len(entrypoint) > 0 && codeIn(b.Command, true)[len(entrypoint)] != nil
	if b.codeFirst && len(b.o.Command) > 1 && is(shells, path.Base(b.o.Command[0])) && b.o.Command[1] == "-c" {
		return usagef("the image's ENTRYPOINT is %s, which takes the code itself; leave out %s -c", ShellLine(entrypoint), b.o.Command[0])
	}
	if len(entrypoint) > 0 && len(b.o.Command) > 0 && path.Base(entrypoint[0]) == path.Base(b.o.Command[0]) {
		b.warn("the image's ENTRYPOINT is %s already; leave that out of the command, as with `docker run`", ShellWord(entrypoint[0]))
	}
	return nil
}

// withoutPlaceholders keeps the braces in a word of the image as they are.
func withoutPlaceholders(word string) string {
	return braces.ReplaceAllStringFunc(word, func(found string) string {
		if found[0] == '$' {
			return found
		}
		return `\` + found
	})
}

// checkContainer refuses what no call could do.
func (b *builder) checkContainer() error {
	if b.o.Workdir != "" && (!path.IsAbs(b.o.Workdir) && !strings.HasPrefix(b.o.Workdir, "{")) {
		return usagef("--workdir %s: name an absolute path in the container, {dir} or {out}", ShellWord(b.o.Workdir))
	}
	if err := script.CheckImageUser(b.o.User); err != nil && b.o.User != "" {
		return usagef("--user: %v", err)
	}
	if err := b.checkLine(); err != nil {
		return err
	}

	c := script.Container{
		Folders: slices.Concat([]string{b.o.In, b.o.Out}, b.o.Read, b.o.Write), File: b.o.In + "/", Out: b.o.Out,
		Line: slices.Concat(b.Command, b.o.Env, []string{b.o.Workdir}),
	}
	for _, v := range b.volumes {
		if !path.IsAbs(v.Folder) { // a placeholder, which differs from any path of the container
			v.Folder = "/" + v.Folder
		}
		c.Volumes = append(c.Volumes, v)
	}
	if _, err := c.Mounts(); err != nil {
		return usagef("%v", err)
	}

	for _, word := range b.o.Command {
		_, value := cutOption(word)
		local, _ := mountpoint.Abs(value) // without it nothing is found
		isHere := headOf(local) != "" && !isShown(local) && !withinAny(value, []string{"/etc", "/proc"})
		if isHere || (path.IsAbs(value) && b.inWakefs(local) != "") {
			b.warn("the container does not have the %s of this terminal; if it needs that, put it into a folder of wakefs, "+
				"and add --volume FOLDER:PATH", ShellWord(value))
		}
	}
	return nil
}
