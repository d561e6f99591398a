package cli

import (
	"testing"
	"time"
)

func TestSince(t *testing.T) {
	now := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)
	for s, want := range map[string]string{
		"24h": "2026-03-03T12:00:00Z", "2026-01-31": "2026-01-31T00:00:00Z",
		"2026-01-31T10:00:00+01:00": "2026-01-31T09:00:00Z", "2026-01-31 07:30": "2026-01-31T07:30:00Z",
	} {
		if got, ok := parseSince(s, now); !ok || got.UTC().Format(time.RFC3339) != want {
			t.Errorf("%s: %v, %v, want %s", s, got, ok, want)
		}
	}
	for _, s := range []string{"yesterday", "-3h", "31.1.2026", "1f0c36d2"} {
		if got, ok := parseSince(s, now); ok {
			t.Errorf("%s: %v", s, got)
		}
	}
	for s, want := range map[string]bool{"1f0c36d2": true, "1f0": false, "yesterday": false, "1F0C36D2": false} {
		if isVersion(s) != want {
			t.Errorf("%s is a version: %v", s, !want)
		}
	}
}
