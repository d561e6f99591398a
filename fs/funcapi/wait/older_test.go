package wait

import "testing"

func TestSentencesOfOlderNodes(t *testing.T) {
	for sentence, want := range map[string]Reason{
		``:                                  {},
		`it waits for "/a \"b\"" to arrive`: {Cause: MissingFile, Path: `/a "b"`},
		`it waits until "/a\xff" is closed`: {Cause: OpenFile, Path: "/a\xff"},
		`it waits until "/a" is written again, which is unfinished: killed`: {
			Cause: UnfinishedFile, Path: "/a", Detail: "killed",
		},
		`"/a" is in use on a mount; the call waits until that has closed or unlocked it`: {Cause: Lock, Path: "/a"},

		`no password in "/a"`: {Cause: Other, Detail: `no password in "/a"`},
		`it waits for "/a`:    {Cause: Other, Detail: `it waits for "/a`},
	} {
		if got := FromOlderNode(sentence); got != want || got.Text() != sentence {
			t.Errorf("%s: got %+v, worded as %s", sentence, got, got.Text())
		}
	}
}
