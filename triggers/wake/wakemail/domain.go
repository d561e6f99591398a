package wakemail

import (
	"slices"
	"strings"
	"unicode/utf8"
)

func isASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r >= utf8.RuneSelf })
}

// withASCIIDomain returns an address whose domain is in its xn-- form. It does not normalize the
// domain: package idna would, but it is in a module that an offline build of a function may lack.
func withASCIIDomain(address string) string {
	at := strings.LastIndexByte(address, '@') + 1
	labels := strings.Split(address[at:], ".")
	for i, label := range labels {
		if !isASCII(label) {
			labels[i] = "xn--" + punycode([]rune(strings.ToLower(label)))
		}
	}
	return address[:at] + strings.Join(labels, ".")
}

// The parameters of Punycode (RFC 3492, section 5).
const (
	punyDigits     = "abcdefghijklmnopqrstuvwxyz0123456789"
	punyBase       = len(punyDigits)
	tMin, tMax     = 1, 26
	skew, damp     = 38, 700
	punyFirstBias  = 72
	punyFirstPoint = 128
)

// punycode encodes a label: its ASCII characters, and then the distances between the insertions of
// the others, in the order of their code points.
func punycode(label []rune) string {
	var out []byte
	for _, r := range label {
		if r < punyFirstPoint {
			out = append(out, byte(r))
		}
	}
	basic := len(out)
	if basic > 0 {
		out = append(out, '-')
	}

	done, next, delta, bias := basic, rune(punyFirstPoint), 0, punyFirstBias
	for _, point := range slices.Compact(slices.Sorted(slices.Values(label))) {
		if point < punyFirstPoint {
			continue
		}

		delta += int(point-next) * (done + 1)
		for _, r := range label {
			if r < point {
				delta++
			} else if r == point {
				out = appendDelta(out, delta, bias)
				bias = adaptBias(delta, done+1, done == basic)
				delta = 0
				done++
			}
		}
		delta++
		next = point + 1
	}
	return string(out)
}

// appendDelta appends a number of variable length (section 3.3).
func appendDelta(out []byte, delta, bias int) []byte {
	for k := punyBase; ; k += punyBase {
		threshold := min(max(k-bias, tMin), tMax)
		if delta < threshold {
			return append(out, punyDigits[delta])
		}
		out = append(out, punyDigits[threshold+(delta-threshold)%(punyBase-threshold)])
		delta = (delta - threshold) / (punyBase - threshold)
	}
}

// adaptBias returns the bias for the next number (section 6.1).
func adaptBias(delta, length int, first bool) int {
	if first {
		delta /= damp
	} else {
		delta /= 2
	}
	delta += delta / length

	k := 0
	for ; delta > (punyBase-tMin)*tMax/2; k += punyBase {
		delta /= punyBase - tMin
	}
	return k + (punyBase-tMin+1)*delta/(delta+skew)
}
