package install

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Describe says what a function may do if it runs as a user.
func Describe(s *script.Spec, owner uint32) []funcapi.ReviewLine {
	lines := []funcapi.ReviewLine{{What: "runs as", Text: userText(owner)}}
	add := func(what string, texts ...string) {
		for _, text := range texts {
			lines = append(lines, funcapi.ReviewLine{What: what, Text: text})
		}
	}
	orNone := func(what string, texts []string) {
		if len(texts) == 0 {
			texts = []string{"none"}
		}
		add(what, texts...)
	}
	for i := range s.Rules {
		if !s.Rules[i].IsPass() {
			add("wakes on", ruleText(&s.Rules[i]))
		}
	}
	if s.Every != "" {
		add("wakes on", scheduleText(s))
	}
	if len(s.Needs) > 0 {
		add("needs", needsText(s))
	}
	if !s.Confined() {
		add("files", allFiles(owner))
	}
	add("reads", s.Read...)
	add("writes", s.Write...)
	for _, folder := range s.Publish {
		add("publishes", folder+publishText)
	}
	orNone("requests", s.HTTP)
	add("connects to", s.TCP...)
	if s.Image != nil {
		add("image", s.Image.String())
	} else {
		orNone("programs", s.Programs())
	}
	add("node paths", s.NodePaths...)
	if s.Compiled {
		add("code", compiledText)
	}
	if s.Loopback {
		add("loopback", loopbackText)
	}
	if s.Status {
		add("status", statusText)
	}
	if s.Usage != "" {
		add("usage", usageText+s.Usage)
	}
	orNone("secrets", s.Secrets)
	if s.NoHistory {
		add("history", noHistoryText)
	}
	add("budget", budgetText(s))
	return lines
}

const (
	publishText   = ", also what it makes of private files"
	loopbackText  = "its programs may use TCP among themselves"
	usageText     = "it may read what all users store and use in "
	statusText    = "it may read the problems of the cluster and of all functions"
	compiledText  = "compiled, with the libraries in its go.mod"
	noHistoryText = "off: its changes cannot be undone"
)

// Wider lists what the function next may do that old may not, or that cannot be shown to lie within
// what old may.
//
// Budgets, concurrency and rate limits are not rights: any function can use as much again in its
// next call, and the node's settings cap them. Changes lists those.
func Wider(old, next *script.Spec, oldOwner, owner uint32) (lines []funcapi.ReviewLine) {
	beyond := func(what string, had, wants []string, contain func([]string, string) bool) {
		for _, text := range wants {
			if !contain(had, text) {
				lines = append(lines, funcapi.ReviewLine{What: what, Text: text})
			}
		}
	}
	if owner != oldOwner {
		lines = append(lines, funcapi.ReviewLine{What: "runs as", Text: userText(owner) + " instead of " + userText(oldOwner)})
	}
	for i := range next.Rules {
		if !next.Rules[i].IsPass() && !rulesContain(old.Rules, &next.Rules[i]) {
			lines = append(lines, funcapi.ReviewLine{What: "wakes on", Text: ruleText(&next.Rules[i])})
		}
	}
	if next.Every != "" && scheduleText(next) != scheduleText(old) {
		lines = append(lines, funcapi.ReviewLine{What: "wakes on", Text: scheduleText(next)})
	}
	if old.Confined() {
		if !next.Confined() {
			lines = append(lines, funcapi.ReviewLine{What: "files", Text: allFiles(owner)})
		}
		beyond("reads", slices.Concat(old.Read, old.Write), next.Read, foldersContain)
		beyond("writes", old.Write, next.Write, foldersContain)
	}
	for _, folder := range next.Publish {
		if !foldersContain(old.Publish, folder) {
			lines = append(lines, funcapi.ReviewLine{What: "publishes", Text: folder + publishText})
		}
	}
	beyond("requests", old.HTTP, next.HTTP, PrefixesContain)
	beyond("connects to", old.TCP, next.TCP, slices.Contains)
	beyond("programs", old.Programs(), next.Programs(), slices.Contains)
	beyond("node paths", old.NodePaths, next.NodePaths, foldersContain)
	if next.Image != nil && (old.Image == nil || *old.Image != *next.Image) {
		lines = append(lines, funcapi.ReviewLine{What: "image", Text: next.Image.String()})
	}
	if next.Compiled && !old.Compiled {
		lines = append(lines, funcapi.ReviewLine{What: "code", Text: compiledText})
	}
	if next.Loopback && !old.Loopback {
		lines = append(lines, funcapi.ReviewLine{What: "loopback", Text: loopbackText})
	}
	if next.Status && !old.Status {
		lines = append(lines, funcapi.ReviewLine{What: "status", Text: statusText})
	}
	if next.Usage != "" && next.Usage != old.Usage {
		lines = append(lines, funcapi.ReviewLine{What: "usage", Text: usageText + next.Usage})
	}
	beyond("secrets", old.Secrets, next.Secrets, slices.Contains)
	if next.NoHistory && !old.NoHistory {
		lines = append(lines, funcapi.ReviewLine{What: "history", Text: noHistoryText})
	}
	return lines
}

// Changes lists the values and the settings about resources that differ between two versions.
func Changes(old, next *script.Spec) (lines []funcapi.ReviewLine) {
	add := func(what, from, to string) {
		if from != to {
			lines = append(lines, funcapi.ReviewLine{What: what, Text: from + " → " + to})
		}
	}
	for _, p := range next.Params {
		add(p.Name, valueText(old.Params, p.Name), valueText(next.Params, p.Name))
	}
	for _, p := range old.Params {
		if valueText(next.Params, p.Name) == noParam {
			add(p.Name, valueText(old.Params, p.Name), noParam)
		}
	}
	add("needs", needsText(old), needsText(next))
	add("budget", budgetText(old), budgetText(next))
	add("concurrency", concurrencyText(old), concurrencyText(next))
	add("limit", limitsText(old), limitsText(next))
	return lines
}

const noParam = "(no such parameter)"

func valueText(params []funcapi.Param, name string) string {
	switch i := slices.IndexFunc(params, func(p funcapi.Param) bool { return p.Name == name }); {
	case i < 0:
		return noParam
	case params[i].Value == "":
		return `""`
	default:
		return params[i].Value
	}
}

func userText(uid uint32) string {
	if uid == 0 {
		return "root"
	}
	return fmt.Sprintf("user %d", uid)
}

func allFiles(owner uint32) string { return "ALL that " + userText(owner) + " may read and write" }

func scheduleText(s *script.Spec) string {
	text := "every " + s.Every
	for i := range s.Rules {
		if s.Rules[i].IsPass() {
			text += strings.TrimPrefix(ruleText(&s.Rules[i]), string(wake.Every))
		}
	}
	return text
}

// ruleText formats a rule as in its directive.
func ruleText(r *script.Rule) string {
	var events []string
	for _, e := range r.Events {
		if r.Ready && e == wake.Arrive {
			e = script.Ready
		}
		events = append(events, string(e))
	}
	if r.Folder && !r.Ready {
		events = append(events, script.Folder)
	}
	words := []string{strings.Join(events, ","), script.GlobsText(r.Globs, nil)}
	for _, not := range r.Exclude {
		if not == script.Temporary && r.Ready {
			continue
		}
		if not == script.Temporary { // a glob that only begins like it must not get its name
			not = script.ExclusionText(not)
		}
		words = append(words, "!"+script.QuotePath(not))
	}
	return strings.Join(words, " ")
}

func needsText(s *script.Spec) string {
	if len(s.Needs) == 0 {
		return "none"
	}
	return script.GlobsText(s.Needs, nil)
}

func budgetText(s *script.Spec) string {
	size := func(n int64) string { return humanize.IBytes(uint64(n)) }
	b := &s.Budget
	text := fmt.Sprintf("cpu %s, wall %s, memory %s, read %s, write %s, %s operations",
		b.CPU, b.Wall, size(b.Memory), size(b.Read), size(b.Write), humanize.Comma(b.Ops))
	if s.Scratch > 0 {
		text += ", scratch " + size(s.Scratch)
	}
	return text
}

func limitsText(s *script.Spec) string {
	var limits []string
	for _, l := range s.Limits {
		if l.CPU > 0 {
			limits = append(limits, fmt.Sprintf("cpu=%v/%v", l.CPU, l.Per))
		} else {
			limits = append(limits, fmt.Sprintf("calls=%d/%v", l.Calls, l.Per))
		}
	}
	if limits == nil {
		return "none"
	}
	return strings.Join(limits, " ")
}

func concurrencyText(s *script.Spec) string {
	if s.Scales {
		return "all workers"
	}
	return fmt.Sprint(s.Concurrency)
}
