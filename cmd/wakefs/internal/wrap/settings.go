package wrap

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// This file handles what programs and libraries read without being told: their settings come along,
// and their keys stay out (keys.go).

// implicitFiles has their paths in the home folder, by the words that show their use.
var implicitFiles = []struct{ words, paths string }{
	{`matplotlib|seaborn|pylab`, ".config/matplotlib/matplotlibrc .config/matplotlib/stylelib"},
	{`magick|mogrify|wand`, ".config/ImageMagick"},
	{`exiftool`, ".ExifTool_config"},
	{`gnuplot`, ".gnuplot"},
	{`jq`, ".jq"},
	{`gpg2?|gnupg`, ".gnupg"},
	{`ssh|scp|sftp|paramiko`, ".ssh"},
	{`aws|boto3`, ".aws"},
	{`rclone`, ".config/rclone"},
}

var (
	// settingsName matches the names of settings that have none of settingsExtensions.
	settingsName = regexp.MustCompile(`^\.?(?:\w*rc|config|settings|env)$|\.(?:rc|config|properties)$`)
	// dataAtHome captures a path below the folders in which programs keep their data.
	dataAtHome = regexp.MustCompile(`(?:~|HOME\}?"?)(/\.local/(?:share|state)/.*)`)
)

// allCode returns the command, its variables and its scripts as one text; see plainCode.
func (b *builder) allCode() string {
	code := b.plainCode()
	texts := slices.Concat(b.Command, b.o.Env)
	for _, name := range slices.Sorted(maps.Keys(code)) {
		texts = append(texts, code[name])
	}
	return strings.Join(texts, "\n")
}

// allTexts is allCode with the settings.
func (b *builder) allTexts() string {
	return b.allCode() + "\n" + strings.Join(slices.Sorted(maps.Values(b.settingsTexts())), "\n")
}

// texts returns the function's own files, and the scripts in its record.
func (b *builder) texts() map[string]string {
	texts := maps.Clone(b.Files)
	maps.Copy(texts, b.recorded)
	return texts
}

// scripts returns the copies that are code, and the code in the command.
func (b *builder) scripts() map[string]string {
	texts := b.texts()
	maps.DeleteFunc(texts, func(name, text string) bool { return !isCode(name, text) && !terminal.IsCode(name) })

	code := inlineCode(b.Command)
	for _, i := range slices.Sorted(maps.Keys(code)) {
		if code[i].programs == shells {
			texts["the command"] += "#!/bin/sh\n"
		}
		texts["the command"] += b.Command[i] + "\n"
	}
	return texts
}

// plainCode returns the scripts without their comments, and of a shell script only the words.
func (b *builder) plainCode() map[string]string {
	texts := b.scripts()
	for name, text := range texts {
		texts[name] = withoutComments(name, text)
		if isShell(name, text) {
			texts[name] = strings.Join(parseShell(text, b.home).words, "\n")
		}
	}
	return texts
}

// settingsTexts returns the copies that are named like settings, without comment lines.
func (b *builder) settingsTexts() map[string]string {
	texts := maps.Clone(b.Files)
	for label, e := range b.entries {
		if e.Kind == terminal.Copy {
			texts[strings.TrimPrefix(label, terminal.Current)] = e.Data
		}
	}

	settings := map[string]string{}
	for name, text := range texts {
		if slices.Contains(settingsExtensions, filepath.Ext(name)) || settingsName.MatchString(filepath.Base(name)) {
			settings[name] = commentLine.ReplaceAllString(text, "")
		}
	}
	return settings
}

// addSettings adds the implicit files of the command, and the data to which its settings lead.
func (b *builder) addSettings() error {
	if b.home == "" {
		return nil
	}

	var paths []string
	code := b.allCode()
	for _, f := range implicitFiles {
		if regexp.MustCompile(`(?:^|[^\w.])(?:` + f.words + `)\b`).MatchString(code) {
			for name := range strings.FieldsSeq(f.paths) {
				paths = append(paths, filepath.Join(b.home, name))
			}
		}
	}
	for _, w := range b.wishes {
		for _, line := range captured(dataAtHome, commentLine.ReplaceAllString(headOf(w.local), "")) {
			paths = append(paths, b.followInHome(line))
		}
	}
	return b.suggestAll(paths)
}
