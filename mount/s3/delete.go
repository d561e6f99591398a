package s3

import (
	"golang.org/x/sync/errgroup"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
	"github.com/wakefs/wakefs/mount/s3/internal/objects"
)

// parallelDeletes is how many keys of one request are deleted at once, to share their commits.
const parallelDeletes = 64

func (c *call) deleteObject() error {
	return c.noContent(c.objects.Delete(c.ctx, c.ref(), c.conditions()))
}

type deleteRequest struct {
	Quiet   bool
	Objects []deletion `xml:"Object"`
}

type deletion struct {
	Key                    string
	VersionID              string `xml:"VersionId"`
	ETag                   string
	LastModifiedTime, Size string
}

func (c *call) deleteObjects() error {
	var q deleteRequest
	if err := c.readXML(maxList, &q); err != nil {
		return err
	}
	if len(q.Objects) == 0 || len(q.Objects) > maxPage {
		return fault.MalformedXML.New("a request can delete 1 to %d objects", maxPage)
	}
	if _, err := c.objects.Bucket(c.ctx, c.cred, c.Bucket); err != nil {
		return err
	}
	errs := make([]error, len(q.Objects))
	var group errgroup.Group
	group.SetLimit(parallelDeletes)
	for i := range q.Objects {
		group.Go(func() error {
			errs[i] = c.deleteOne(&q.Objects[i])
			return nil
		})
	}
	_ = group.Wait() // each has its own error
	x := newDocument("DeleteResult", true)
	for i, d := range q.Objects {
		if errs[i] != nil {
			e := c.explain(errs[i])
			x.open("Error")
			x.text("Code", e.Name)
			x.text("Message", e.Message)
		} else if q.Quiet {
			continue
		} else {
			x.open("Deleted")
		}
		x.text("Key", d.Key)
		x.optional("VersionId", d.VersionID)
		x.close()
	}
	return c.send(x)
}

func (c *call) deleteOne(d *deletion) error {
	switch {
	case d.VersionID != "" && d.VersionID != "null":
		return errNoVersion
	case d.LastModifiedTime+d.Size != "":
		return fault.NotImplemented.New("the only condition for deleting is an ETag")
	}
	return c.objects.Delete(c.ctx, &objects.Ref{Cred: c.cred, Bucket: c.Bucket, Key: d.Key},
		objects.Conditions{IfMatch: d.ETag})
}
