package glob

import "testing"

func TestWithin(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"/a", "/a"}: true, {"/a/b", "/a"}: true, {"/a/b", "/a/"}: true, {"/a", "/"}: true, {"/", "/"}: true,
		{"a/b", "a"}: true, {"/ab", "/a"}: false, {"/", "/a"}: false, {"/a", "/a/b"}: false, {"a", "/"}: false,
		{"", "/"}: false,
	} {
		if Within(pair[0], pair[1]) != want {
			t.Errorf("%s within %s: want %v", pair[0], pair[1], want)
		}
	}
}
