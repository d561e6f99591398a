package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// slowReason stands for all reasons by which a test is left to another pass.
const slowReason = "slow, so left to `make test-all`"

// reason returns why a test was skipped, without the position in the source.
func (r result) reason() string {
	if r.postponed() {
		return slowReason
	}
	if _, message, _ := strings.Cut(r.lastLog, ": "); message != "" {
		return message
	}
	return "no reason given"
}

// summarizeSkips returns a line for each reason for which tests or subtests were skipped, such as
// "21 tests need root". The most frequent reason comes first.
func (all results) summarizeSkips() string {
	counts := map[string]int{}
	for _, r := range all {
		if r.skipped {
			counts[r.reason()]++
		}
	}
	if len(counts) == 0 {
		return ""
	}

	reasons := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b))
	})
	summary := "Skipped:\n"
	for _, reason := range reasons {
		summary += "  " + skipLine(counts[reason], reason) + "\n"
	}
	return summary
}

func skipLine(count int, reason string) string {
	missing, isNeed := strings.CutPrefix(reason, "needs ")
	switch {
	case isNeed && count == 1:
		return "1 test needs " + missing
	case isNeed:
		return fmt.Sprintf("%d tests need %s", count, missing)
	case count == 1:
		return "1 test: " + reason
	}
	return fmt.Sprintf("%d tests: %s", count, reason)
}
