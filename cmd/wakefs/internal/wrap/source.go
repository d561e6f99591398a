package wrap

import (
	"bytes"
	_ "embed"
	"fmt"
	"go/format"
	"go/token"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/wakefs/wakefs/triggers/script"
)

//go:embed function.go.tmpl
var functionText string

var functionTemplate = template.Must(template.New("").Funcs(template.FuncMap{
	"quote": strconv.Quote,
	"list":  func(words []string) string { return strings.Join(mapped(words, strconv.Quote), ", ") },
}).Parse(functionText))

// source returns the function's Go file.
func (b *builder) source() (string, error) {
	subfolders := "auto"
	var shared []string
	switch {
	case b.o.Flat || b.o.RunsOnce():
		subfolders = "flat"
	case b.o.isPerFolder():
		subfolders = "mirror"
	default:
		for _, word := range slices.Concat(b.Command, b.o.Env) {
			b.Shared = append(b.Shared, captured(fixedResult, word)...)
		}
		texts := b.texts()
		maps.DeleteFunc(texts, func(name, _ string) bool { // git adds the Go file
			return name == b.Record || name == b.record.Names || slices.Contains(b.Secluded, b.origins[name])
		})
		shared = slices.Concat(b.Shared, fixedNames(texts))
	}

	packageName := "main"
	if token.IsIdentifier(b.o.Name) {
		packageName = b.o.Name
	}

	zone := "" // an image has its own
	if b.Image == nil || b.o.takesZone() {
		zone = b.localZone()
	}

	var text bytes.Buffer
	err := functionTemplate.Execute(&text, map[string]any{
		"O": b.o, "F": b.Function, "Directives": b.directives(), "Subfolders": subfolders, "Shared": shared,
		"RuleStart": b.o.ruleStart(), "Zone": zone, "Env": b.variables(), "Volumes": b.volumes, "Package": packageName,
		"Once":  b.o.RunsOnce(),
		"Match": strings.TrimPrefix(script.SplitRule("/" + b.o.Match)[0], "/"),
	})
	if err != nil {
		return "", err
	}
	formatted, err := format.Source(text.Bytes())
	return string(formatted), err
}

// variables returns the command's environment, apart from the time zone and the secrets.
func (b *builder) variables() []string {
	var all []string
	if b.Image == nil {
		all = slices.Concat(terminalVariables(), b.env.variables())
	}
	if b.o.RunsOnce() {
		all = append(all, "WAKEFS_DUE="+due)
	}
	return append(all, b.o.Env...)
}

// directives returns the lines that follow the rule, without their prefix.
func (b *builder) directives() (lines []string) {
	add := func(verb string, form func(string) string, words ...string) {
		if len(words) > 0 {
			lines = append(lines, verb+" "+strings.Join(mapped(words, form), " "))
		}
	}

	written := []string{"${In}", "${Out}"}
	if b.Image == nil {
		written = append(written, "${State}")
	}
	own := slices.Clone(written)
	if b.o.Done != "" {
		written = append(written, "${Done}")
	}
	if b.o.Failed != "" {
		written, lines = append(written, "${Failed}"), append(lines, "failures")
	}
	if b.Image != nil {
		add("image", script.QuotePath, append([]string{b.Image.Path, b.Image.Digest}, strings.Fields(b.Image.User)...)...)
	} else {
		// One glob has both parts of the record, since each glob must match a file.
		records := "{" + b.Record + "," + b.record.Names + "}"
		lines = append(lines, "files "+strings.Join(append(mapped(b.declared, literalGlob), records), " "))
		add("allow run", script.QuotePath, b.program)
	}
	add("allow path", script.QuotePath, b.NodePaths...)
	add("allow read", script.QuotePath, b.o.Read...)
	add("allow write", script.QuotePath, append(written, b.o.Write...)...)
	if b.o.Publish {
		add("publish", script.QuotePath, "${Out}")
	}
	if b.o.Overwrite {
		add("overwrite", script.QuotePath, append(own, b.o.Write...)...)
	}
	add("allow tcp", strings.TrimSpace, b.o.Servers...)
	add("append", b.appendGlob, b.o.Append...)
	add("secret", strings.TrimSpace, b.o.Secrets...)
	add("budget", strings.TrimSpace, script.SplitBudget(b.o.Budget)...)
	if b.o.Settle != 0 {
		lines = append(lines, "settle "+b.o.Settle.String())
	}
	if b.o.Attempts != 0 {
		lines = append(lines, fmt.Sprint("attempts ", b.o.Attempts))
	}
	if b.o.Loopback {
		lines = append(lines, "allow loopback")
	}

	// A transaction keeps shared files right, but not what a server has been told.
	switch {
	case b.o.Concurrency != 0:
		lines = append(lines, fmt.Sprint("concurrency ", b.o.Concurrency))
	case len(b.o.Servers) > 0:
		lines = append(lines, "concurrency 1")
	}
	return lines
}

// fixedResult captures a file in {out} that an argument names alike for every input.
var fixedResult = regexp.MustCompile(`\{out\}/([^{]+\.\w+)$`)

// literalGlob returns the word of a directive that matches just this name, or all below it if it
// ends in a slash.
func literalGlob(name string) string {
	var b strings.Builder
	for _, r := range name {
		if strings.ContainsRune(`\*?[]{}!"$ `, r) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	if strings.HasSuffix(name, "/") {
		b.WriteString("**")
	}
	return b.String()
}
