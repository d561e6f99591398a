package wrap

import (
	"path"
	"slices"
	"strings"
	"unicode"
)

// This file checks the options that say what one call gets: a file, several files, or a folder.

// selectsFolders reports whether the function is called for folders that have gone quiet.
func (o *Options) selectsFolders() bool { return strings.HasSuffix(o.Match, "/") }

func (o *Options) needsFolder() bool {
	return slices.Contains(strings.Fields(strings.Join(o.Needs, " ")), ".")
}

func (b *builder) checkUnit() error {
	o := &b.o
	switch {
	case o.selectsFolders() && o.Settle == 0:
		return usagef("--match %s selects folders; say how long one must be quiet, as in --settle 10m", ShellWord(o.Match))
	case o.IgnoreHandled && (o.selectsFolders() || len(o.Needs) > 0 || o.Every != ""):
		return usagef("--ignore-handled is for single files that arrive; with folders, --needs or --every, use --done")
	case o.selectsFolders() && len(o.Needs) > 0:
		return usagef("--match %s selects folders, which do not go with --needs; "+
			"to wait for a marker, use --match MARKER --needs .", ShellWord(o.Match))
	case o.needsFolder() && strings.ContainsAny(path.Base(o.Match), "*?"):
		b.warn("with --needs . the command runs for each file that matches %s, on the part of its folder that is there by then; "+
			"unless that is one marker, use --match '*/' --settle 10m, for one call when a folder has gone quiet", ShellWord(o.Match))
	}
	return nil
}

// checkHotFolder checks where handled files go, and completes Expect.
func (b *builder) checkHotFolder() error {
	o := &b.o
	for flag, folder := range map[string]string{"--done": o.Done, "--failed": o.Failed} {
		switch {
		case folder == "":
		case !path.IsAbs(folder) || len(placeholdersIn(folder)) > 0:
			return usagef("%s %s: name a folder in wakefs, such as %s", flag, ShellWord(folder), path.Join(o.In, flag[2:]))
		case withinAny(o.In, []string{folder}):
			return usagef("%s %s has the folder of --in; name another, such as %s", flag, ShellWord(folder), path.Join(o.In, flag[2:]))
		}
	}

	o.Expect = slices.Clone(o.Expect)
	for i, name := range o.Expect {
		o.Expect[i] = inResults(name)
		if err := b.checkBraces(name); err != nil {
			return err
		}
	}
	return nil
}

// OtherCase returns Match with its ending in both cases, or "" if that does not apply.
func (o *Options) OtherCase() string {
	glob := strings.TrimSuffix(o.Match, "/")
	ending := strings.TrimPrefix(path.Ext(glob), ".")
	isPlain := !strings.ContainsFunc(ending, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	lower, upper := strings.ToLower(ending), strings.ToUpper(ending)
	if !isPlain || lower == upper || !strings.Contains(glob, "*") {
		return ""
	}

	other := upper
	if ending == upper {
		other = lower
	}
	return strings.TrimSuffix(glob, ending) + "{" + ending + "," + other + "}" + o.Match[len(glob):]
}
