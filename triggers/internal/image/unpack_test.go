package image

import (
	"bytes"
	"os"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit/imagetest"
)

func TestProgramsOfTheMachine(t *testing.T) {
	files := imagetest.Files{"/etc/motd": {Text: "hello\n"}}
	files.AddPrograms(t, "sh")
	for _, archive := range [][]byte{imagetest.Docker(t, imagetest.Config{}, files), imagetest.OCI(t, imagetest.Config{}, files)} {
		dir := t.TempDir()
		if _, err := Unpack(t.Context(), bytes.NewReader(archive), dir, Options{Owner: -1}); err != nil {
			t.Fatal(err)
		}
		for name, f := range files {
			if got, err := os.ReadFile(dir + "/root" + name); err != nil || string(got) != f.Text {
				t.Errorf("%s differs: %v", name, err)
			}
		}
	}
}
