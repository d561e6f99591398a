package admin

import (
	"strings"
	"time"

	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// S3Key is an access key: the request of "s3.key.add", of "s3.key.remove" with only its name, and
// an element of the response to "s3.key.list", which has no secrets.
type S3Key = accesskey.Key

// NewS3Key is the response to "s3.key.add".
type NewS3Key struct {
	S3Key
	Endpoint string `json:"endpoint,omitempty"` // of the node that was asked, if it accepts keys
	// Warnings say where the key will not work, such as in a bucket that its user may not enter.
	Warnings []string `json:"warnings,omitempty"`
}

// Exports returns the commands that give a shell's S3 clients the key.
func (k *NewS3Key) Exports() string {
	text := "export AWS_ACCESS_KEY_ID=" + k.ID + "\nexport AWS_SECRET_ACCESS_KEY=" + k.Secret + "\n"
	if k.Endpoint != "" {
		text += "export AWS_ENDPOINT_URL='" + strings.ReplaceAll(k.Endpoint, "'", "") + "'\n"
	}
	return text
}

// S3Share is the request of "s3.share". The response is the link.
type S3Share struct {
	Path     string        `json:"path"`
	For      time.Duration `json:"for"`
	Key      string        `json:"key,omitempty"`      // its name; empty for S3ShareKey
	Endpoint string        `json:"endpoint,omitempty"` // empty for that of the node
}

// S3ShareKey is the name of the key that signs links unless another is chosen. It is made when it
// is first needed, and can read all that root can.
const S3ShareKey = accesskey.ShareKey

// S3Public is the request of "s3.public".
type S3Public struct {
	Bucket string `json:"bucket"`
	Read   bool   `json:"read"`
	List   bool   `json:"list"`
}
