package script

import "testing"

func TestNearest(t *testing.T) {
	known := []string{"thumbnail", "csv2json", "billing.monthly", "up", "status"}
	for word, want := range map[string]string{
		"thumbnial": "thumbnail", "thumb": "thumbnail", "Thumbnail": "thumbnail", "csvjson": "csv2json",
		"billing.montly": "billing.monthly", "statsu": "status", "pu": "up",
		"checksum": "", "x": "", "": "", "stat us": "status",
	} {
		if got := Nearest(word, known); got != want {
			t.Errorf("%q: %q, want %q", word, got, want)
		}
	}
	for _, tt := range []struct {
		a, b string
		want int
	}{{"", "abc", 3}, {"abc", "", 3}, {"abc", "acb", 1}, {"kitten", "sitting", 3}, {"same", "same", 0}} {
		if got := editDistance(tt.a, tt.b); got != tt.want {
			t.Errorf("editDistance(%q, %q) = %d, want %d", tt.a, tt.b, got, tt.want)
		}
	}
}
