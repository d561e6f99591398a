package accesskey

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestParse(t *testing.T) {
	const secret = "0123456789abcdef"
	const key = `"name": "app", "access_key": "app", "secret_key": "` + secret + `", "all_buckets": true`
	for text, want := range map[string]string{
		`[{KEY}]`:                            "7 [8]",
		`[{KEY, "uid": 0}]`:                  "0 [0]",
		`[{KEY, "uid": 33, "gids": [1, 2]}]`: "33 [1 2]",
		`[{KEY, "readonly": true}]`:          "unknown field",
		`[{KEY, "name": "ada/app"}]`:         "the name",
		`[{KEY, "secret_key": "short"}]`:     "16 to 128",
		`[{KEY, "all_buckets": false}]`:      "a bucket",
		`[{KEY}, {KEY, "name": "other"}]`:    "another key has the ID",
		`[{KEY}] [{KEY}]`:                    "one list",
		`[{KEY, "gids": [33]}]`:              "needs a uid",
		`{KEY}`:                              "need JSON",
		``:                                   "need JSON",
	} {
		keys, err := Parse([]byte(strings.ReplaceAll(text, "KEY", key)), fs.Cred{UID: 7, GID: 8})
		got := fmt.Sprint(err)
		if err == nil && keys[0].Secret == secret {
			got = fmt.Sprint(keys[0].UID, keys[0].GIDs)
		}
		if !strings.Contains(got, want) || strings.Contains(got, secret) {
			t.Errorf("%s gives %s, want %s", text, got, want)
		}
	}
}
