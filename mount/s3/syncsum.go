package s3

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"strings"

	"github.com/wakefs/wakefs/mount/s3/internal/objects"
)

// The ETag of a file that a program has written is no MD5. rclone and s3cmd then send a HEAD, and
// look for the MD5 in metadata of their own. Without it, their syncs compare only sizes.

// maxSummed is the size of the largest file that is read for a HEAD, in bytes. rclone sends one for
// each file, even if it wants only the time.
const maxSummed = 16 << 20

// setSyncSum adds the metadata in which the client expects such a file's MD5.
func (c *call) setSyncSum(o *objects.Object) error {
	var name string
	var encode func([]byte) string
	switch agent := c.r.UserAgent(); {
	case strings.HasPrefix(agent, "rclone/"):
		name = "md5chksum"
		encode = base64.StdEncoding.EncodeToString
	case agent == "": // s3cmd sends none
		name = "s3cmd-attrs"
		encode = func(sum []byte) string { return "md5:" + hex.EncodeToString(sum) }
	default:
		return nil
	}

	_, isStored := o.Xattrs[objects.MetaXattrs+name]
	isUpload := o.Attr.Digest != ""
	if isStored || isUpload || o.Attr.IsDir() || o.Size > maxSummed {
		return nil
	}

	sum, err := c.objects.ContentMD5(c.ctx, o)
	if errors.Is(err, objects.ErrChanged) { // a log that keeps growing must not fail the sync
		return nil
	}
	if err != nil {
		return err
	}
	c.set(metaPrefix+name, encode(sum[:]))
	return nil
}
