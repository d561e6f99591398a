package bytesize_test

import (
	"math"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/bytesize"
)

func TestSizes(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "0GiB": 0, "17": 17, "010": 10, "17B": 17, "+5KiB": 5 << 10, "1,048,576": 1 << 20,
		"2kB": 2000, "2KB": 2000, "2k": 2000, "2Ki": 2048, "3 mib": 3 << 20, " 3\u00a0MiB ": 3 << 20,
		"10G": 1e10, "1TB": 1e12, "1PiB": 1 << 50, "7EiB": 7 << 60, "9223372036854775807": math.MaxInt64,
		"1.5GiB": 3 << 29, "1,5GiB": 3 << 29, "1,25 GB": 125e7, ".5KiB": 512, "0,125KiB": 128, "1.5000kB": 1500,
		"1234,500kB": 1234500, "0.1KiB": 102, "4.35MB": 4350000,
	} {
		if got, err := bytesize.Parse(text); got != want || err != nil {
			t.Errorf("%q: %d, %v; want %d", text, got, err, want)
		}
	}
}

func TestRefusals(t *testing.T) {
	for want, texts := range map[string][]string{
		"is not a size; give one such as": {
			"", "GiB", ".", "-1GiB", "1e3", "0x10", "1/2GiB", "1 500GiB", "1,5,0GiB", "1.000,5GiB", "1.2.3GiB", "5 apples",
			"5iB", "1.5", "0.4B", "0.0001kB", "8EiB", "9223372036854775808", strings.Repeat("0", 100),
		},
		"could mean two sizes; write the number as 1500 or as 1.5000": {"1,500GiB", "1.500 GB", "1,500"},
	} {
		for _, text := range texts {
			if got, err := bytesize.Parse(text); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %d, %v", text, got, err)
			}
		}
	}
}

func TestQuotaNeedsUnit(t *testing.T) {
	for text, want := range map[string]int64{"0": 0, "50B": 50, "50G": 50e9} {
		if got, err := bytesize.ParseQuota(text); got != want || err != nil {
			t.Errorf("%q: %d, %v", text, got, err)
		}
	}
	const want = `"50" has no unit; write 50GiB or 50MiB, or 50B for bytes`
	if _, err := bytesize.ParseQuota("50"); err == nil || err.Error() != want {
		t.Error(err)
	}
}
