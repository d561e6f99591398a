package wake

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"
)

// withFloats replaces each json.Number in a decoded value by a float64, unless that loses a digit.
func withFloats(value any) any {
	switch v := value.(type) {
	case map[string]any:
		for key, member := range v {
			v[key] = withFloats(member)
		}
	case []any:
		for i, member := range v {
			v[i] = withFloats(member)
		}
	case json.Number:
		if f, err := v.Float64(); err == nil && hasAllDigits(f, string(v)) {
			return f
		}
	}
	return value
}

// hasAllDigits reports whether f gives back the number that it was parsed from.
func hasAllDigits(f float64, number string) bool {
	if !strings.ContainsAny(number, ".eE") {
		return math.Abs(f) < 1<<53 // from there on, two integers share a float64
	}

	// Programs print a float64 with the fewest digits, or with a fixed number, such as 17.
	written := significant(number)
	return written == significant(strconv.FormatFloat(f, 'e', -1, 64)) ||
		written == significant(strconv.FormatFloat(f, 'e', len(written)-1, 64))
}

// significant returns the digits of a number, without its exponent and the zeros at either end.
func significant(number string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
}
