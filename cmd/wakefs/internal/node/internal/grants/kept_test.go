package grants

import (
	"testing"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func TestRevokeNamesWhatRemains(t *testing.T) {
	http := func(prefix string) admin.Right { return admin.Right{Kind: admin.GrantHTTP, Value: prefix} }
	path := func(user uint32) admin.Right {
		return admin.Right{Kind: admin.GrantPath, Value: "/opt/a", Target: "/opt/a", User: user}
	}

	for _, c := range []struct {
		lost, other admin.Right
		remains     bool
	}{
		{path(1), path(1), true},
		{path(0), path(1), true},
		{path(1), path(0), false},
		{path(1), path(2), false},
		{http("https://a.test/in/"), http("https://a.test/"), true},
		{http("https://a.test/"), http("https://a.test/in/"), true},
		{http("https://a.test/in"), http("https://a.test/inner"), false},
		{http("https://a.test/"), http("https://b.test/"), false},
		{http("https://x.a.test/"), http("https://*.a.test/in/"), true},
		{http("https://*.a.test/in/"), http("https://x.a.test/"), true},
		{http("https://a.test/"), http("public"), true},
		{http("http://10.0.0.1/"), http("public"), false},
		{admin.Right{Kind: admin.GrantLoopback}, admin.Right{Kind: admin.GrantTCP, Value: "db:1"}, true},
		{admin.Right{Kind: admin.GrantTCP, Value: "db:2"}, admin.Right{Kind: admin.GrantTCP, Value: "db:1"}, false},
	} {
		s := open(t, disk.NewMem(), "")
		if err := s.Add("f", []admin.Right{c.lost}, "root"); err != nil {
			t.Fatal(err)
		}
		if c.other.Value == "public" {
			s.o.Flags.HTTP = []string{"public"}
		} else if err := s.Add("g", []admin.Right{c.other}, "root"); err != nil {
			t.Fatal(err)
		}

		out, err := s.Revoke("f")
		named := len(out.Kept) == 1 && out.Kept[0].Right == c.other
		if err != nil || named != c.remains {
			t.Errorf("%v beside %v: kept %v, %v", c.lost, c.other, out.Kept, err)
		}
	}
}
