package s3

import (
	"net/http"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// target is what a request's path names.
type target uint8

const (
	service target = iota
	bucket
	object
)

// operation is one call of the protocol.
type operation struct {
	target   target
	method   string
	selector string // the parameter that selects it; empty for the method's default
	name     string
	access   access
	serve    func(*call) error
	params   []string // the other parameters that it takes
}

var (
	readParams = []string{
		"versionId", "partNumber", "response-cache-control", "response-content-disposition",
		"response-content-encoding", "response-content-language", "response-content-type", "response-expires",
	}
	version = []string{"versionId"}
)

// operations has those with a selector before the defaults.
var operations = []operation{
	{object, "GET", "uploadId", "ListParts", reads, (*call).listParts, nil},
	{object, "GET", "tagging", "GetObjectTagging", reads, (*call).getObjectTags, version},
	{object, "GET", "attributes", "GetObjectAttributes", reads, (*call).getAttributes, version},
	{object, "GET", "acl", "GetObjectAcl", reads, (*call).getACL, version},
	{object, "GET", "", "GetObject", publicRead, (*call).getObject, readParams},
	{object, "HEAD", "", "HeadObject", publicRead, (*call).getObject, readParams},
	{object, "PUT", "uploadId", "UploadPart", writes, (*call).putPart, []string{"partNumber"}},
	{object, "PUT", "tagging", "PutObjectTagging", writes, (*call).putObjectTags, version},
	{object, "PUT", "acl", "PutObjectAcl", writes, (*call).putACL, version},
	{object, "PUT", "", "PutObject", writes, (*call).putObject, nil},
	{object, "POST", "uploads", "CreateMultipartUpload", writes, (*call).startUpload, nil},
	{object, "POST", "uploadId", "CompleteMultipartUpload", writes, (*call).completeUpload, nil},
	{object, "DELETE", "uploadId", "AbortMultipartUpload", writes, (*call).abortUpload, nil},
	{object, "DELETE", "tagging", "DeleteObjectTagging", writes, (*call).deleteObjectTags, version},
	{object, "DELETE", "", "DeleteObject", writes, (*call).deleteObject, version},

	{bucket, "GET", "list-type", "ListObjectsV2", publicList, (*call).listV2, nil},
	{bucket, "GET", "versions", "ListObjectVersions", reads, (*call).listVersions, nil},
	{bucket, "GET", "uploads", "ListMultipartUploads", reads, (*call).listUploads, nil},
	{bucket, "GET", "location", "GetBucketLocation", publicRead, (*call).getLocation, nil},
	{bucket, "GET", "tagging", "GetBucketTagging", reads, (*call).getBucketTags, nil},
	{bucket, "GET", "cors", "GetBucketCors", reads, (*call).getCORS, nil},
	{bucket, "GET", "acl", "GetBucketAcl", reads, (*call).getACL, nil},
	{bucket, "GET", "policy", "GetBucketPolicy", reads, (*call).getPolicy, nil},
	{bucket, "GET", "policyStatus", "GetBucketPolicyStatus", reads, (*call).getPolicyStatus, nil},
	{bucket, "GET", "", "ListObjects", publicList, (*call).listV1, nil},
	{bucket, "HEAD", "", "HeadBucket", publicRead, (*call).headBucket, nil},
	{bucket, "PUT", "tagging", "PutBucketTagging", writes, (*call).putBucketTags, nil},
	{bucket, "PUT", "cors", "PutBucketCors", writes, (*call).putCORS, nil},
	{bucket, "PUT", "acl", "PutBucketAcl", writes, (*call).putACL, nil},
	{bucket, "PUT", "policy", "PutBucketPolicy", writes, (*call).putPolicy, nil},
	{bucket, "PUT", "", "CreateBucket", writes, (*call).createBucket, nil},
	{bucket, "POST", "delete", "DeleteObjects", writes, (*call).deleteObjects, nil},
	{bucket, "POST", "", "PostObject", byForm, (*call).postObject, nil},
	{bucket, "DELETE", "tagging", "DeleteBucketTagging", writes, (*call).deleteBucketTags, nil},
	{bucket, "DELETE", "cors", "DeleteBucketCors", writes, (*call).deleteCORS, nil},
	{bucket, "DELETE", "policy", "DeleteBucketPolicy", writes, (*call).deletePolicy, nil},
	{bucket, "DELETE", "", "DeleteBucket", writes, (*call).deleteBucket, nil},

	{service, "GET", "", "ListBuckets", signed, (*call).listBuckets, nil},
}

// valueless lists the parameters that are no subresources although they may come without a value.
var valueless = []string{
	"prefix", "delimiter", "marker", "continuation-token", "start-after", "key-marker", "version-id-marker",
	"upload-id-marker", "encoding-type", "fetch-owner", "max-keys", "versionId", "content-type",
}

// objectSubresources lists those of Amazon's that no operation or absent feature handles.
var objectSubresources = []string{"torrent", "renameObject", "policy", "policyStatus"}

// route returns the request's operation. A subresource that is not offered never reaches the
// default operation, which would take a PUT of it for one of the object.
func (c *call) route() (*operation, error) {
	at := object
	if c.Key == "" {
		at = bucket
		if c.Bucket == "" {
			at = service
		}
	}
	for name := range c.query {
		if f, ok := absentFeatures[name]; ok {
			return f.operation(at, c.r.Method)
		}
	}
	i := slices.IndexFunc(operations, func(op operation) bool {
		return op.target == at && op.method == c.r.Method && (op.selector == "" || c.query.Has(op.selector))
	})
	if i < 0 && len(c.query) == 0 {
		return nil, fault.MethodNotAllowed.New("%s is not allowed here", c.r.Method)
	} else if i < 0 {
		return nil, fault.NotImplemented.New("this kind of %s is not offered", c.r.Method)
	}
	op := &operations[i]
	for name, values := range c.query {
		if name == op.selector || slices.Contains(op.params, name) || isCommonParam(name) {
			continue
		}
		// A link may carry anything, such as a version that defeats caches.
		reading := op.method == http.MethodGet || op.method == http.MethodHead
		subresource := values[0] == "" && !slices.Contains(valueless, name)
		if at == object {
			subresource = slices.Contains(objectSubresources, name)
		}
		if !reading || subresource {
			return nil, fault.NotImplemented.New("the parameter %q is not offered for %s", name, op.name)
		}
	}
	if v := c.query.Get("versionId"); v != "" && v != "null" {
		return nil, errNoVersion
	}
	return op, nil
}

// isCommonParam reports whether any request may have a parameter: it belongs to a signature, stands
// for a header, or repeats the operation's name.
func isCommonParam(name string) bool {
	switch name {
	case "x-id", ownerParam, "AWSAccessKeyId", "Signature", "Expires", "content-type", "content-md5":
		return true
	}
	return strings.HasPrefix(strings.ToLower(name), "x-amz-")
}
