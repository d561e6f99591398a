package examples

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/script"
)

func TestStartersAreShortScripts(t *testing.T) {
	for _, like := range Starters() {
		text := CopyStarter(like, "mine")["mine.go"]
		if _, err := script.Compile("mine", map[string]string{"mine.go": text}); err != nil {
			t.Errorf("%s: %v", like, err)
		}
		if lines := strings.Count(text, "\n"); lines > 30 {
			t.Errorf("%s has %d lines", like, lines)
		}
	}
}
