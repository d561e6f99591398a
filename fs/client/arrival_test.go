package client

import (
	"strings"
	"testing"
)

// TestArrivalTransitions plays what can happen to a file, and compares what its commits tell the
// leader: "hold", "announce", "announce+end" if that also ends a hold, or "-".
func TestArrivalTransitions(t *testing.T) {
	tests := []struct {
		name  string
		holds bool
		steps string
		want  string
	}{
		{"an unchanged file", false, "close release", "- -"},
		{"a write", false, "write close release", "announce -"},
		{"a write of a mount", true, "write close release", "hold announce+end"},
		{"an fsync", false, "write fsync release", "- announce"},
		{"an empty file", false, "touch close release", "hold announce+end"},
		{"a shell's redirection", false, "touch close write close release", "hold announce+end -"},
		{"a second close", true, "write close close release", "hold - announce+end"},
		{"a close that the leader waits for", true, "write close closing close", "hold hold"},
		{"a second write", false, "write close write close release", "announce announce -"},
		{"a rename of an open file", false, "rename close release", "- announce+end"},
		{"failed writes", false, "touch write abandon close release", "- -"},
		{"a failed announcement", false, "write refuse close release", "announce announce"},
		{"a failed hold", true, "write refuse close close", "hold hold"},
		{"a write during a commit", false, "write overlap close release", "announce announce"},
		{"an inherited hold", true, "restore-held close release", "- announce+end"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			p := arrivalPlayer{holds: tt.holds}
			for step := range strings.FieldsSeq(tt.steps) {
				p.play(t, step)
			}
			if got := strings.Join(p.told, " "); got != tt.want {
				t.Errorf("%s: got %q, want %q", tt.steps, got, tt.want)
			}
		})
	}
}

type arrivalPlayer struct {
	arrival
	holds, closing   bool
	refuses, overlap bool // the next commit fails, or overlaps with a write
	told             []string
}

func (p *arrivalPlayer) play(t *testing.T, step string) {
	switch step {
	case "write":
		p.write()
	case "touch":
		p.touch()
	case "rename":
		p.rename()
	case "abandon":
		p.abandon()
	case "restore-held":
		p.restore(true, true)
	case "closing":
		p.closing = true
	case "refuse":
		p.refuses = true
	case "overlap":
		p.overlap = true
	case "fsync":
		p.commit(flushOptions{sync: true})
	case "close":
		p.commit(flushOptions{close: true})
	case "release":
		p.commit(flushOptions{released: true})
	default:
		t.Fatalf("unknown step %q", step)
	}
}

func (p *arrivalPlayer) commit(o flushOptions) {
	plan := p.plan(o, p.holds, p.closing)
	told := "-"
	switch {
	case plan.announce && plan.setsHeld():
		told = "announce+end"
	case plan.announce:
		told = "announce"
	case plan.setsHeld():
		told = "hold"
	}
	p.told = append(p.told, told)
	p.begin(plan)
	if p.overlap {
		p.write()
	}
	if p.refuses {
		p.fail(plan)
	} else {
		p.succeed(plan)
	}
	p.refuses = false
	p.overlap = false
}
