package script

import (
	"slices"
	"strings"
	"testing"
)

func parseLines(lines string) (*Spec, error) {
	return Parse("f", map[string]string{"f.go": "//wake:on arrive /in/*\n" + lines + "\npackage main\n"})
}

func TestDirectivesForTheNetworkAndTheSandbox(t *testing.T) {
	spec, err := parseLines(`//wake:allow tcp DB.example.com:05432 10.0.0.1:25 [::ffff:10.0.0.2]:25 [fd00::0001]:1883
//wake:allow loopback
//wake:allow run psql /tools/convert
//wake:budget memory=64MiB scratch=20GiB`)
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"db.example.com:5432", "10.0.0.1:25", "10.0.0.2:25", "[fd00::1]:1883"}; !slices.Equal(spec.TCP, want) {
		t.Errorf("TCP is %q, want %q", spec.TCP, want)
	}
	if !spec.Loopback || spec.Scratch != 20<<30 || !slices.Equal(spec.Run, []string{"psql", "/tools/convert"}) {
		t.Errorf("got %+v", spec)
	}
	for lines, want := range map[string]string{
		"//wake:allow tcp db.example.com":                       "not a host and a port",
		"//wake:allow tcp db.example.com:0":                     "no port",
		"//wake:allow tcp db.example.com:smtp":                  "no port",
		"//wake:allow tcp *.example.com:25":                     "too broad",
		"//wake:allow tcp :25":                                  "no valid host",
		"//wake:allow tcp 127.1:25":                             "no valid host",
		"//wake:allow tcp 0.0.0.0:25":                           "one machine",
		"//wake:allow tcp a:25 A:25":                            "already given",
		"//wake:allow loopback 80":                              "usage",
		"//wake:allow loopback":                                 "only programs",
		"//wake:budget scratch=1GiB":                            "only programs",
		"//wake:allow run sh\n//wake:budget scratch=1":          "at least 1MiB",
		"//wake:allow run /tools/../convert":                    "clean",
		"//wake:allow run tools/convert":                        "not the name of a program",
		"//wake:allow run /usr/bin/ffmpeg":                      "not the name of a program",
		"//wake:budget scratch=1GiB scratch=2GiB\n//wake:idle ": "already given",
	} {
		if _, err := parseLines(lines); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", lines, err, want)
		}
	}
}
