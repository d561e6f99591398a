package s3

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// The only bucket policy that is offered lets anybody read, and perhaps list. It is another way to
// say `wakefs s3 public`, and its text is not kept.

// bucketPolicy is a policy without conditions or exceptions.
type bucketPolicy struct {
	Version   string
	ID        string `json:"Id,omitempty"`
	Statement oneOrMany[statement]
}

type statement struct {
	Sid       string `json:",omitempty"`
	Effect    string
	Principal json.RawMessage
	Action    oneOrMany[string]
	Resource  oneOrMany[string]
}

// oneOrMany is a JSON array that may also be written as its only element.
type oneOrMany[T any] []T

func (l *oneOrMany[T]) UnmarshalJSON(b []byte) error {
	if !bytes.HasPrefix(b, []byte("[")) {
		b = slices.Concat([]byte("["), b, []byte("]"))
	}
	return decodeStrictly(b, (*[]T)(l))
}

// decodeStrictly refuses unknown fields, since each of them would restrict what a policy grants.
func decodeStrictly(b []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return d.Decode(into)
}

const (
	actionRead     = "s3:GetObject"
	actionList     = "s3:ListBucket"
	actionLocation = "s3:GetBucketLocation"
	arnPrefix      = "arn:aws:s3:::"
)

var errPolicy = fault.NotImplemented.New("the only policy that is offered lets anybody read a whole bucket " +
	"(s3:GetObject), and perhaps list it (s3:ListBucket); for anything else use access keys and file permissions")

func (s *statement) allowsAnybody() bool {
	var name string
	var named struct{ AWS oneOrMany[string] }
	asString := json.Unmarshal(s.Principal, &name) == nil && name == "*"
	asObject := decodeStrictly(s.Principal, &named) == nil && slices.Equal(named.AWS, []string{"*"})
	anybody := asString || asObject
	return anybody && s.Effect == "Allow"
}

// parsePolicy returns the level that grants exactly what a policy does.
func parsePolicy(b []byte, bucket string) (Public, error) {
	if !json.Valid(b) {
		return Private, fault.MalformedPolicy.New("the policy is not valid JSON")
	}
	var p bucketPolicy
	if decodeStrictly(b, &p) != nil {
		return Private, errPolicy
	}
	itself, objects := arnPrefix+bucket, arnPrefix+bucket+"/*"
	var read, list bool
	for _, s := range p.Statement {
		otherAction := func(a string) bool { return a != actionRead && a != actionList && a != actionLocation }
		otherResource := func(r string) bool { return r != itself && r != objects }
		if !s.allowsAnybody() || slices.ContainsFunc(s.Action, otherAction) || slices.ContainsFunc(s.Resource, otherResource) {
			return Private, errPolicy
		}
		grants := func(action, resource string) bool {
			return slices.Contains(s.Action, action) && slices.Contains(s.Resource, resource)
		}
		read = read || grants(actionRead, objects)
		list = list || grants(actionList, itself)
	}
	switch {
	case !read:
		return Private, errPolicy
	case list:
		return PublicList, nil
	}
	return PublicRead, nil
}

func (c *call) putPolicy() error {
	b, err := c.readBody(maxSettings, c.r.Header)
	if err != nil {
		return err
	}
	level, err := parsePolicy(b, c.Bucket)
	if err != nil {
		return err
	}
	return c.noContent(c.objects.SetPublic(c.ctx, c.cred, c.Bucket, string(level)))
}

func (c *call) deletePolicy() error {
	return c.noContent(c.objects.SetPublic(c.ctx, c.cred, c.Bucket, string(Private)))
}

// currentPolicy returns the level of a public bucket that the caller may enter.
func (c *call) currentPolicy() (Public, error) {
	if _, err := c.objects.Bucket(c.ctx, c.cred, c.Bucket); err != nil {
		return Private, err
	}
	level, _, err := c.publicAccess()
	if err == nil && level == Private {
		err = fault.NoSuchPolicy.New("the bucket is not public, and so has no policy")
	}
	return level, err
}

func (c *call) getPolicy() error {
	level, err := c.currentPolicy()
	if err != nil {
		return err
	}
	allow := func(resource string, actions ...string) statement {
		return statement{
			Effect: "Allow", Principal: json.RawMessage(`{"AWS":["*"]}`), Action: actions,
			Resource: []string{arnPrefix + resource},
		}
	}
	onBucket := allow(c.Bucket, actionLocation)
	if level == PublicList {
		onBucket = allow(c.Bucket, actionLocation, actionList)
	}
	b, err := json.Marshal(bucketPolicy{
		Version: "2012-10-17", Statement: []statement{onBucket, allow(c.Bucket+"/*", actionRead)},
	})
	if err != nil {
		return err
	}
	c.set("Content-Type", "application/json")
	c.set("Content-Length", strconv.Itoa(len(b)))
	_, err = c.link.respond(http.StatusOK).Write(b)
	return err
}

func (c *call) getPolicyStatus() error {
	if _, err := c.currentPolicy(); err != nil {
		return err
	}
	x := newDocument("PolicyStatus", true)
	x.text("IsPublic", "true")
	return c.send(x)
}
