package s3_test

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"testing"
)

func TestSyncClientsGetMD5OfAProgramsFile(t *testing.T) {
	w := newWorld(t)
	for _, content := range []string{"", "one", "two", noise(1, 200_000), noise(2, 200_000)} {
		w.write("/bkt/f", content)
		sum := md5.Sum([]byte(content))
		for agent, want := range map[string]string{
			"rclone/v1.60.1": base64.StdEncoding.EncodeToString(sum[:]) + "|",
			"":               fmt.Sprintf("|md5:%x", sum),
			"aws-cli/2":      "|",
		} {
			h := w.want("200", "HEAD", "bkt/f", "", "User-Agent", agent).Header
			if got := h.Get("X-Amz-Meta-Md5chksum") + "|" + h.Get("X-Amz-Meta-S3cmd-Attrs"); got != want {
				t.Errorf("for %.8q, the client %q gets %q, want %q", content, agent, got, want)
			}
		}
	}
}
