package calc

import (
	"bytes"
	"strconv"
	"strings"
	"unicode"
)

// The names of the natives that stand for operators.
const (
	CompareStrings = "strings.Compare"
	BytesToString  = "string([]byte)"
)

// textNatives returns the natives for characters, strings and bytes.
func textNatives() []Native {
	s, b, yes := stringCodec, bytesCodec, boolCodec
	i, r, c := integerOf[int](), integerOf[rune](), integerOf[byte]()

	list := []Native{
		dyadic(CompareStrings, s, s, i, strings.Compare),
		unary(BytesToString, b, s, func(x []byte) string { return string(x) }),
		unary("strings.TrimSpace", s, s, strings.TrimSpace), unary("bytes.TrimSpace", b, b, bytes.TrimSpace),
		dyadic("strings.HasPrefix", s, s, yes, strings.HasPrefix), dyadic("bytes.HasPrefix", b, b, yes, bytes.HasPrefix),
		dyadic("strings.HasSuffix", s, s, yes, strings.HasSuffix), dyadic("bytes.HasSuffix", b, b, yes, bytes.HasSuffix),
		dyadic("strings.Contains", s, s, yes, strings.Contains), dyadic("bytes.Contains", b, b, yes, bytes.Contains),
		dyadic("strings.IndexByte", s, c, i, strings.IndexByte), dyadic("bytes.IndexByte", b, c, i, bytes.IndexByte),
		dyadic("strings.ContainsRune", s, r, yes, strings.ContainsRune), dyadic("bytes.Equal", b, b, yes, bytes.Equal),

		unary("strconv.Atoi", s, withNilError(i), func(x string) int { return must(strconv.Atoi(x)) }),
		dyadic("strconv.ParseFloat", s, i, withNilError(floatCodec), func(x string, size int) float64 {
			return must(strconv.ParseFloat(x, size))
		}),
		triadic("strconv.ParseInt", s, i, i, withNilError(integerOf[int64]()), func(x string, base, size int) int64 {
			return must(strconv.ParseInt(x, base, size))
		}),
	}
	for k := range list {
		list[k].scans = true
	}

	return append(list,
		unary("unicode.IsLetter", r, yes, unicode.IsLetter), unary("unicode.IsDigit", r, yes, unicode.IsDigit),
		unary("unicode.IsSpace", r, yes, unicode.IsSpace), unary("unicode.IsPunct", r, yes, unicode.IsPunct),
		unary("unicode.IsUpper", r, yes, unicode.IsUpper), unary("unicode.IsLower", r, yes, unicode.IsLower),
		unary("unicode.IsPrint", r, yes, unicode.IsPrint), unary("unicode.IsControl", r, yes, unicode.IsControl),
		unary("unicode.ToUpper", r, r, unicode.ToUpper), unary("unicode.ToLower", r, r, unicode.ToLower),
	)
}
