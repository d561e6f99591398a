// Package bytesize reads the sizes that people type in flags, settings, directives and the console.
//
// A size is a number and an optional unit, such as 512MiB, 1.5 GB or 1,5GiB. KiB to EiB are powers
// of 1,024, and kB to EB powers of 1,000. The case of a unit does not matter, and its B may be left
// out. A fraction of a byte is dropped.
package bytesize

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"
)

// maxLength bounds the arithmetic, in bytes of text.
const maxLength = 64

var (
	sizePattern = regexp.MustCompile(`^\+?([\d.,]+)[\s\p{Zs}]*((?:([kmgtpe])(i?))?b?)$`)
	// Countries differ in whether 1,500 and 1.500 have a decimal mark or a thousands separator.
	ambiguous = regexp.MustCompile(`^([1-9]\d{0,2})[.,](\d{3})$`)
	grouped   = regexp.MustCompile(`^[1-9]\d{0,2}(,\d{3}){2,}$`)
)

// Parse returns a size in bytes. A number without a unit is bytes. The error quotes the text, and
// says what to write instead.
func Parse(text string) (int64, error) {
	bytes, _, err := parse(text)
	return bytes, err
}

// ParseQuota is like [Parse], but only 0 may lack its unit. Nobody means a quota of 50 bytes by 50.
func ParseQuota(text string) (int64, error) {
	bytes, hasUnit, err := parse(text)
	if err == nil && bytes > 0 && !hasUnit {
		return 0, fmt.Errorf("%q has no unit; write %[2]dGiB or %[2]dMiB, or %[2]dB for bytes", text, bytes)
	}
	return bytes, err
}

func parse(text string) (bytes int64, hasUnit bool, err error) {
	invalid := fmt.Errorf("%.40q is not a size; give one such as 512MiB or 1.5GiB", text)
	parts := sizePattern.FindStringSubmatch(strings.ToLower(strings.TrimSpace(text)))
	if parts == nil || len(text) > maxLength {
		return 0, false, invalid
	}
	number, unit, prefix, isBinary := parts[1], parts[2], parts[3], parts[4] != ""

	if m := ambiguous.FindStringSubmatch(number); m != nil {
		return 0, false, fmt.Errorf("%q could mean two sizes; write the number as %[2]s%[3]s or as %[2]s.%[3]s0", text, m[1], m[2])
	}
	if grouped.MatchString(number) {
		number = strings.ReplaceAll(number, ",", "")
	}
	exact, ok := new(big.Rat).SetString(strings.Replace(number, ",", ".", 1))
	if !ok || prefix == "" && !exact.IsInt() {
		return 0, false, invalid
	}

	step := big.NewRat(1000, 1)
	if isBinary {
		step = big.NewRat(1024, 1)
	}
	if prefix != "" {
		for range 1 + strings.Index("kmgtpe", prefix) {
			exact.Mul(exact, step)
		}
	}
	whole := new(big.Int).Quo(exact.Num(), exact.Denom())
	if !whole.IsInt64() || whole.Sign() != exact.Sign() { // 0 often stands for no limit
		return 0, false, invalid
	}
	return whole.Int64(), unit != "", nil
}
