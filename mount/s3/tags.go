package s3

import (
	"maps"
	"net/url"
	"slices"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
	"github.com/wakefs/wakefs/mount/s3/internal/objects"
)

// Limits of tags.
const (
	maxObjectTags = 10
	maxBucketTags = 50
	maxTagKey     = 128 // characters
	maxTagValue   = 256
)

type tag struct{ Key, Value string }

// encodeTags checks tags, and returns them as they are stored.
func encodeTags(tags []tag, limit int) (string, error) {
	values := url.Values{}
	for _, t := range tags {
		if t.Key == "" || utf8.RuneCountInString(t.Key) > maxTagKey || utf8.RuneCountInString(t.Value) > maxTagValue ||
			values.Has(t.Key) {
			return "", fault.InvalidTag.New("a tag needs a key of its own with 1 to %d characters, and a value with at most %d",
				maxTagKey, maxTagValue)
		}
		values.Set(t.Key, t.Value)
	}
	encoded := values.Encode()
	if len(tags) > limit || len(encoded) > fs.MaxXattr {
		return "", fault.InvalidTag.New("there can be at most %d tags, of 64 KiB in all", limit)
	}
	return encoded, nil
}

func tagsOf(values url.Values) (tags []tag) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		for _, value := range values[key] {
			tags = append(tags, tag{key, value})
		}
	}
	return tags
}

func decodeTags(stored string) []tag {
	values, _ := url.ParseQuery(stored) // a mount may have set anything; this keeps the valid pairs
	return tagsOf(values)
}

func parseTagHeader(header string) (string, error) {
	values, err := url.ParseQuery(header)
	if err != nil {
		return "", fault.InvalidArgument.New("x-amz-tagging is not a query string: %v", err)
	}
	return encodeTags(tagsOf(values), maxObjectTags)
}

func parseTagging(b []byte, limit int) (string, error) {
	var q struct {
		Tags []tag `xml:"TagSet>Tag"`
	}
	if err := parseXML(b, &q); err != nil {
		return "", err
	}
	return encodeTags(q.Tags, limit)
}

func (c *call) readTags(limit int) (string, error) {
	b, err := c.readBody(maxSettings, c.r.Header)
	if err != nil {
		return "", err
	}
	return parseTagging(b, limit)
}

func (c *call) sendTags(stored string) error {
	x := newDocument("Tagging", true)
	x.open("TagSet")
	for _, t := range decodeTags(stored) {
		x.open("Tag")
		x.text("Key", t.Key)
		x.text("Value", t.Value)
		x.close()
	}
	return c.send(x)
}

func (c *call) getObjectTags() error {
	o, err := c.objects.Stat(c.ctx, c.ref(), false)
	if err != nil {
		return err
	}
	return c.sendTags(o.Xattrs[objects.TagsXattr])
}

func (c *call) putObjectTags() error {
	tags, err := c.readTags(maxObjectTags)
	if err != nil {
		return err
	}
	return c.objects.SetTags(c.ctx, c.ref(), tags)
}

func (c *call) deleteObjectTags() error { return c.noContent(c.objects.SetTags(c.ctx, c.ref(), "")) }

func (c *call) getBucketTags() error {
	b, err := c.objects.Bucket(c.ctx, c.cred, c.Bucket)
	if err != nil {
		return err
	}
	if b.Xattrs[objects.TagsXattr] == "" {
		return fault.NoSuchTagSet.New("the bucket has no tags")
	}
	return c.sendTags(b.Xattrs[objects.TagsXattr])
}

func (c *call) putBucketTags() error {
	tags, err := c.readTags(maxBucketTags)
	if err != nil {
		return err
	}
	return c.noContent(c.objects.SetBucketXattr(c.ctx, c.cred, c.Bucket, objects.TagsXattr, tags))
}

func (c *call) deleteBucketTags() error {
	return c.noContent(c.objects.SetBucketXattr(c.ctx, c.cred, c.Bucket, objects.TagsXattr, ""))
}
