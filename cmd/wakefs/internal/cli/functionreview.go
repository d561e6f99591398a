package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

// This file has what install, upgrade, set and apply share: their call, and how they show a plan.

// installAll sends requests to the node, in as few calls as their size allows.
func installAll(ctx context.Context, requests []funcapi.InstallRequest, builds localBuilds) (all []admin.Installed, err error) {
	const maxBytes = script.MaxSource // before a call's last function; JSON makes some bytes six
	for len(requests) > 0 {
		n := 0
		for size := 0; n < len(requests) && size < maxBytes; n++ {
			q := &requests[n]
			size += len(script.Pack(q.Name, q.Files))
			if r := builds.of(q.Name, q.Files); r != nil {
				size += len(r.Content) // the leader holds it until this call
			}
			if err := builds.stage(ctx, q); err != nil {
				return all, err
			}
		}
		part, err := call(ctx, admin.InstallFunctions, admin.InstallRequest{Functions: requests[:n]})
		if err != nil {
			return all, err
		}
		all, requests = append(all, part...), requests[n:]
	}
	return all, nil
}

func installOne(ctx context.Context, q *funcapi.InstallRequest, builds localBuilds) (*admin.Installed, error) {
	all, err := installAll(ctx, []funcapi.InstallRequest{*q}, builds)
	if err != nil {
		return nil, err
	}
	if all[0].Error != "" {
		return nil, errors.New(all[0].Error)
	}
	return &all[0], nil
}

// checkText refuses what is not UTF-8, which JSON would silently change on its way to the node.
func checkText(byName map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		if !utf8.ValidString(name) || !utf8.ValidString(byName[name]) {
			return fmt.Errorf("%q is not text in UTF-8, as the files and values of a function must be", name)
		}
	}
	return nil
}

// printReview prints what a function will be allowed to do, and how that differs from now.
func printReview(out io.Writer, p *admin.Installed) {
	fmt.Fprintf(out, "%s: %s\n", p.Name, originText(p.Lock))
	lines := []funcapi.ReviewLine{{What: "sha256", Text: p.Lock.SHA256}}
	printLines(out, slices.Concat(lines, paramLines(p.Params), p.Rights, needLines(p), changeLines(&p.Plan)))
}

// printLines prints an indented table. A text cannot begin a line of its own, or a column.
func printLines(out io.Writer, lines []funcapi.ReviewLine) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, l := range lines {
		fmt.Fprintf(w, "  %s\t%s\n", l.What, readable(l.Text))
	}
	_ = w.Flush() // the terminal
}

func paramLines(params []funcapi.Param) (lines []funcapi.ReviewLine) {
	for _, p := range params {
		text := p.Name + "=" + p.Value
		if !p.Set {
			text += " (default)"
		}
		if p.About != "" {
			text += "  # " + clipText(p.About, 100)
		}
		lines = append(lines, funcapi.ReviewLine{What: "parameter", Text: text})
	}
	return lines
}

// clipText keeps a long description from pushing the rest of a review off the screen.
func clipText(text string, most int) string {
	if runes := []rune(text); len(runes) > most {
		return string(runes[:most]) + "…"
	}
	return text
}

func changeLines(p *funcapi.Plan) (lines []funcapi.ReviewLine) {
	for _, l := range p.Changes {
		lines = append(lines, funcapi.ReviewLine{What: "changed", Text: l.What + ": " + l.Text})
	}
	for _, l := range p.Wider {
		lines = append(lines, funcapi.ReviewLine{What: "WIDER", Text: l.What + " " + l.Text})
	}
	return lines
}

// needLines returns what keeps a function from doing its work.
func needLines(p *admin.Installed) (lines []funcapi.ReviewLine) {
	for _, text := range p.Needs {
		lines = append(lines, funcapi.ReviewLine{What: "needs", Text: text})
	}
	for _, text := range p.Warnings {
		lines = append(lines, funcapi.ReviewLine{What: "warning", Text: text})
	}
	for _, param := range p.Params {
		if advice := mountpoint.PathHint(param.Value); advice != "" && param.Kind == "folder" {
			lines = append(lines, funcapi.ReviewLine{What: "warning", Text: param.Name + ": " + advice})
		}
	}
	if p.Stranded > 0 {
		lines = append(lines, funcapi.ReviewLine{What: "warning", Text: "waiting events about files outside its new folders or globs, " +
			fmt.Sprintf("which it will not handle: %d", p.Stranded)})
	}
	return lines
}

func printLive(out io.Writer, p *admin.Installed) {
	state := "is live"
	if p.Disabled {
		state = "is in place, and the function stays disabled"
	}
	fmt.Fprintf(out, "%s: version %s %s\n", readable(p.Name), short(p.Version), state)
}

// originText says where a function's files came from.
func originText(l *funcapi.Lock) string {
	var parts []string
	if l.Source != "" {
		parts = append(parts, strings.TrimSpace("from "+l.Source+" "+l.Ref))
	}
	if l.Commit != "" {
		parts = append(parts, "commit "+short(l.Commit))
	}
	if l.Label != "" {
		parts = append(parts, "by apply --label "+l.Label)
	}
	return readable(strings.Join(parts, ", "))
}
