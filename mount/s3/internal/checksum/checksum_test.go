package checksum

import (
	"encoding/hex"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func digestOf(a Algorithm, data string) Digest {
	v, _ := NewVerifier(nil, a)
	_, _ = v.Write([]byte(data))
	d, _ := v.Finish(nil)
	return d
}

// TestCRCsOfParts uses the check values that define the three CRCs.
func TestCRCsOfParts(t *testing.T) {
	const data = "123456789"
	for a, want := range map[Algorithm]string{CRC32: "cbf43926", CRC32C: "e3069283", CRC64NVME: "ae8b14860a799888"} {
		for cut := range len(data) + 1 {
			d := Join([]Part{{digestOf(a, data[:cut]), int64(cut)}, {digestOf(a, data[cut:]), int64(len(data) - cut)}},
				a, false)
			if got := hex.EncodeToString([]byte(d.Sum)); got != want {
				t.Errorf("%v, cut at %d: %s, want %s", a, cut, got, want)
			}
		}
	}
}

func TestDigestsAreStored(t *testing.T) {
	for a := range algorithmEnd {
		d := digestOf(a, "data")
		d.Parts, d.Composite = 10000, a != None
		if got := Of(&fs.Attr{Digest: d.Encode()}); got != d || len(d.Encode()) > fs.MaxDigest {
			t.Errorf("%+v comes back as %+v", d, got)
		}
	}
}
