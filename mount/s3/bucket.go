package s3

import (
	"strings"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
	"github.com/wakefs/wakefs/mount/s3/internal/objects"
)

const maxBuckets = 10000 // in one page

func (c *call) listBuckets() error {
	limit, err := parseCount("max-buckets", c.query.Get("max-buckets"), maxBuckets)
	if err != nil {
		return err
	}
	prefix := c.query.Get("prefix")
	x := newDocument("ListAllMyBucketsResult", true)
	x.user("Owner", c.cred.UID)
	x.open("Buckets")
	var last, next string
	want := func(name string) bool { return strings.HasPrefix(name, prefix) && c.key.Grants(name) }
	err = c.objects.EachBucket(c.ctx, c.cred, c.query.Get("continuation-token"), want, func(b objects.Bucket) bool {
		limit--
		if limit < 0 {
			next = last
			return false
		}
		last = b.Name
		x.open("Bucket")
		x.text("Name", b.Name)
		x.time("CreationDate", b.Attr.Btime)
		x.close()
		return true
	})
	if err != nil {
		return err
	}
	x.close()
	x.optional("ContinuationToken", next)
	x.optional("Prefix", prefix)
	return c.send(x)
}

type bucketConfiguration struct {
	LocationConstraint string
	Tags               []tag `xml:"Tags>Tag"`
}

func (c *call) createBucket() error {
	b, err := c.readBody(maxSettings, c.r.Header)
	var config bucketConfiguration
	if err == nil && len(b) > 0 {
		err = parseXML(b, &config)
	}
	if err != nil {
		return err
	}
	x := objects.Xattrs{}
	if location := config.LocationConstraint; len(location) > 63 || !fitsHeader(location) {
		return fault.InvalidArgument.New("the location is not the name of a region")
	} else if location != "" {
		x[objects.LocationXattr] = location
	}
	if len(config.Tags) > 0 {
		if x[objects.TagsXattr], err = encodeTags(config.Tags, maxBucketTags); err != nil {
			return err
		}
	}
	c.set("Location", "/"+c.Bucket)
	return c.objects.CreateBucket(c.ctx, c.cred, c.Bucket, x)
}

func (c *call) headBucket() error {
	_, err := c.objects.Bucket(c.ctx, c.cred, c.Bucket)
	return err
}

func (c *call) deleteBucket() error {
	return c.noContent(c.objects.DeleteBucket(c.ctx, c.cred, c.Bucket))
}

// getLocation returns the region that the bucket was created with. It has no other effect.
func (c *call) getLocation() error {
	b, err := c.objects.Bucket(c.ctx, c.cred, c.Bucket)
	if err != nil {
		return err
	}
	x := newDocument("LocationConstraint", true)
	x.escape(b.Xattrs[objects.LocationXattr])
	return c.send(x)
}
