package admin

import (
	"strconv"
	"strings"
	"time"
)

// ParseAge parses a duration that is not negative, and may begin with whole days, as in 7d or
// 1d12h.
func ParseAge(s string) (age time.Duration, ok bool) {
	digits, rest, hasDays := strings.Cut(s, "d")
	if !hasDays {
		age, err := time.ParseDuration(s)
		return age, err == nil && age >= 0
	}
	days, err := strconv.ParseUint(digits, 10, 16)
	if err == nil && rest != "" {
		age, err = time.ParseDuration(rest)
	}
	whole := age + time.Duration(days)*24*time.Hour
	return whole, err == nil && age >= 0 && whole >= age
}
