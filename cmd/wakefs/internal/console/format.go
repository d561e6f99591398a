package console

import (
	"fmt"
	"html/template"
	"net/url"
	"path"
	"reflect"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// formats are the functions that templates can call.
var formats = template.FuncMap{
	"at": escapePath, "fn": functionURL, "base": path.Base, "dir": path.Dir, "clip": clip, "short": short,
	"bytes": size, "number": number, "count": count, "duration": duration, "seconds": seconds, "when": when,
	"sentence": sentence, "prose": prose, "command": admin.CommandLine, "join": strings.Join,
	"nanos":   func(ns int64) time.Time { return time.Unix(0, ns) },
	"percent": func(fraction float64) string { return fmt.Sprintf("%.0f\u00a0%%", 100*fraction) },
	"add":     func(a, b int) int { return a + b },
	"minus":   func(a, b uint64) uint64 { return a - min(a, b) },
}

// escapePath returns a path of the file system as a part of a URL.
func escapePath(p string) string { return strings.ReplaceAll(url.PathEscape(p), "%2F", "/") }

func fileURL(p string) string { return "/files" + escapePath(p) }

func functionURL(name string) string { return "/functions/" + url.PathEscape(name) }

// clip shortens a text to n characters by leaving out its middle.
func clip(n int, s string) string {
	if utf8.RuneCountInString(s) <= n {
		return s
	}
	head, tail := 0, len(s)
	for i := range n - 1 {
		if i%2 == 0 {
			_, width := utf8.DecodeRuneInString(s[head:])
			head += width
		} else {
			_, width := utf8.DecodeLastRuneInString(s[:tail])
			tail -= width
		}
	}
	return s[:head] + "…" + s[tail:]
}

// short returns the prefix by which commands show a version.
func short(version string) string { return version[:min(len(version), 10)] }

// integer returns the value of any type of integer.
func integer(n any) int64 {
	v := reflect.ValueOf(n)
	if v.CanInt() {
		return v.Int()
	}
	return int64(v.Uint())
}

func size(n any) string {
	return strings.ReplaceAll(humanize.IBytes(uint64(max(integer(n), 0))), " ", "\u00a0")
}

func number(n any) string { return humanize.Comma(integer(n)) }

// count returns a number with a noun whose plural ends in s.
func count(n any, noun string) string {
	if integer(n) == 1 {
		return "1 " + noun
	}
	return number(n) + " " + noun + "s"
}

func duration(ns any) string {
	switch d := time.Duration(integer(ns)); {
	case d < 10*time.Millisecond:
		return fmt.Sprintf("%.1f\u00a0ms", d.Seconds()*1e3)
	case d < time.Second:
		return fmt.Sprintf("%d\u00a0ms", d.Milliseconds())
	case d < 10*time.Second:
		return fmt.Sprintf("%.1f\u00a0s", d.Seconds())
	case d < 2*time.Minute:
		return fmt.Sprintf("%.0f\u00a0s", d.Seconds())
	case d < 2*time.Hour:
		return fmt.Sprintf("%.0f\u00a0min", d.Minutes())
	case d < 48*time.Hour:
		return fmt.Sprintf("%.0f\u00a0h", d.Hours())
	default:
		return fmt.Sprintf("%.0f\u00a0days", d.Hours()/24)
	}
}

func seconds(s float64) string { return duration(time.Duration(s * float64(time.Second))) }

// when returns a time in UTC, which the script turns into local time.
func when(t time.Time) template.HTML {
	if t.Unix() <= 0 {
		return ""
	}
	return template.HTML(t.UTC().Format(`<time datetime="2006-01-02T15:04:05Z">2006-01-02 15:04:05 UTC</time>`))
}

// sentence begins a message with a capital, and ends it with a period.
func sentence(s string) string {
	s = strings.TrimSpace(s)
	if s == "" {
		return ""
	}
	if s[0] >= 'a' && s[0] <= 'z' {
		s = strings.ToUpper(s[:1]) + s[1:]
	}
	if !strings.ContainsAny(s[len(s)-1:], ".?`") {
		s += "."
	}
	return s
}

// prose escapes a message, and sets the commands in it as code.
func prose(s string) template.HTML {
	var b strings.Builder
	for {
		before, rest, _ := strings.Cut(s, "`wakefs ")
		command, after, closed := strings.Cut(rest, "`")
		if !closed {
			return template.HTML(b.String() + template.HTMLEscapeString(s))
		}
		b.WriteString(template.HTMLEscapeString(before) + "<code>wakefs " + template.HTMLEscapeString(command) + "</code>")
		s = after
	}
}
