package glob

import "testing"

func TestIsNamedAfter(t *testing.T) {
	for _, tt := range []struct {
		result, file string
		want         bool
	}{
		{"/out/report.txt", "/in/may/report.txt", true},
		{"/out/a.txt", "/in/a.pdf", true},
		{"/a.txt", "/a.pdf", true},
		{"/in/a.txt", "/in/a.pdf", true},
		{"/out/thumb_a.jpg", "/in/A.PNG", true},
		{"/out/my_scan.txt", "/in/My Scan.pdf", true},
		{"/out/report/page1.png", "/in/may/report.zip", true},
		{"/out/run.csv", "/in/run.tar.gz", true},
		{"/out/größe.txt", "/in/Größe.csv", true},
		{"/out/€.txt", "/in/€.csv", true},
		{"/out/latest.txt", "/in/a.pdf", false},
		{"/out/latest.txt", "/in/test.txt", false},
		{"/out/latest.txt", "/in/out.txt", false},
		{"/out/10.txt", "/in/1.pdf", false},
		{"/site/data/SUMS", "/site/data/data.csv", false},
		{"/out/-", "/in/€.csv", false},
	} {
		if got := IsNamedAfter(tt.result, tt.file); got != tt.want {
			t.Errorf("%s is named after %s: %v", tt.result, tt.file, got)
		}
	}
}
