package s3

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// This file has what is not offered. No such request is accepted and then ignored.

// absentFeature is a subresource that cannot be set.
type absentFeature struct {
	refusal string
	// Reading it says that it is off: with an empty element, or else with the code of a 404.
	element, code string
}

const (
	noVersions      = "versioning is not offered; what is overwritten or deleted is kept in the file system's history"
	noPolicies      = "this setting is not offered; use access keys, file permissions and `wakefs s3 public`"
	noLocks         = "object lock is not offered; use snapshots, or chattr +i"
	noEncryption    = "server-side encryption is not offered; encrypt the disks, or the data in the client"
	noLifecycle     = "lifecycle rules are not offered; use a function such as the example expire"
	noNotifications = "notifications are not offered; use a function such as the example webhook, or `wakefs watch`"
	noReplication   = "replication rules are not offered; use a function such as the example mirror"
	noWebsites      = "websites are not offered; put a web server in front of a public bucket"
)

var absentFeatures = map[string]absentFeature{
	"versioning":        {refusal: noVersions, element: "VersioningConfiguration"},
	"lifecycle":         {refusal: noLifecycle, code: "NoSuchLifecycleConfiguration"},
	"notification":      {refusal: noNotifications, element: "NotificationConfiguration"},
	"publicAccessBlock": {refusal: noPolicies, code: "NoSuchPublicAccessBlockConfiguration"},
	"ownershipControls": {refusal: noPolicies, code: "OwnershipControlsNotFoundError"},
	"object-lock":       {refusal: noLocks, code: "ObjectLockConfigurationNotFoundError"},
	"retention":         {refusal: noLocks},
	"legal-hold":        {refusal: noLocks},
	"encryption":        {refusal: noEncryption, code: "ServerSideEncryptionConfigurationNotFoundError"},
	"website":           {refusal: noWebsites, code: "NoSuchWebsiteConfiguration"},
	"replication":       {refusal: noReplication, code: "ReplicationConfigurationNotFoundError"},
	"logging": {refusal: "bucket logging is not offered; use `wakefs up --s3-log`",
		element: "BucketLoggingStatus"},
	"accelerate":     {refusal: "transfer acceleration is not offered", element: "AccelerateConfiguration"},
	"requestPayment": {refusal: "requester pays is not offered"},
	"select":         {refusal: "S3 Select is not offered; use a function"},
	"restore":        {refusal: "there is no archive to restore from; every object can be read at once"},
}

var errNoVersion = fault.NoSuchVersion.New("each object has only the version null; " + noVersions)

func (f absentFeature) operation(at target, method string) (*operation, error) {
	if at != bucket || method != http.MethodGet || f.element+f.code == "" {
		return nil, fault.NotImplemented.New("%s", f.refusal)
	}
	return &operation{name: "GetBucketSetting", access: reads, serve: func(c *call) error {
		if _, err := c.objects.Bucket(c.ctx, c.cred, c.Bucket); err != nil {
			return err
		}
		if f.code != "" {
			return fault.Code{Name: f.code, Status: http.StatusNotFound}.New("%s", f.refusal)
		}
		return c.send(newDocument(f.element, true))
	}}, nil
}

// absentHeaders has the refusals of headers, by the prefix that follows x-amz-.
var absentHeaders = [][2]string{
	{"Server-Side-Encryption", noEncryption},
	{"Copy-Source-Server-Side-Encryption", noEncryption},
	{"Object-Lock-", noLocks},
	{"Website-Redirect-Location", noWebsites},
	{"Mfa", noVersions},
	{"Write-Offset-Bytes", "appending is not offered; append to the file on a mount"},
	{"If-Match-", "the only condition for deleting is If-Match"},
	{"Expected-Bucket-Owner", "there are no accounts"},
	{"Source-Expected-Bucket-Owner", "there are no accounts"},
}

var errACL = fault.ACLNotSupported.New(
	"ACLs cannot be set; use access keys, file permissions and `wakefs s3 public`")

// refuseHeaders fails if a request asks for something that is not offered.
func (c *call) refuseHeaders(h http.Header) error {
	for name, values := range h {
		rest, ok := strings.CutPrefix(name, "X-Amz-")
		if !ok {
			continue
		}
		switch value := values[0]; {
		case rest == "Acl":
			if err := c.checkCannedACL(value); err != nil {
				return err
			}
		case strings.HasPrefix(rest, "Grant-"):
			return errACL
		case rest == "Storage-Class" && value != "STANDARD" && value != "":
			return fault.InvalidStorageClass.New("the only storage class is STANDARD")
		case rest == "Bucket-Object-Lock-Enabled" && !strings.EqualFold(value, "false"):
			return fault.NotImplemented.New(noLocks)
		case rest == "Security-Token" && value != "":
			return fault.InvalidAccessKey.New("temporary credentials are not offered; send no session token")
		}
		for _, absent := range absentHeaders {
			if strings.HasPrefix(rest, absent[0]) {
				return fault.NotImplemented.New("%s: %s", strings.ToLower(name), absent[1])
			}
		}
	}
	return nil
}

// checkCannedACL accepts the ACLs that ask for what is so already.
func (c *call) checkCannedACL(acl string) error {
	switch acl {
	case "", "private", "bucket-owner-full-control":
		return nil
	case "public-read":
		if public, _, err := c.publicAccess(); err != nil || public != Private {
			return err
		}
	}
	return errACL
}

// owner returns the user who owns the request's object or bucket.
func (c *call) owner() (uint32, error) {
	if c.Key == "" {
		b, err := c.objects.Bucket(c.ctx, c.cred, c.Bucket)
		return b.Attr.UID, err
	}
	o, err := c.objects.Stat(c.ctx, c.ref(), false)
	if err != nil {
		return 0, err
	}
	return o.Attr.UID, nil
}

func (c *call) getACL() error {
	uid, err := c.owner()
	if err != nil {
		return err
	}
	x := newDocument("AccessControlPolicy", true)
	x.user("Owner", uid)
	x.open("AccessControlList")
	x.open("Grant")
	x.user(`Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"`, uid)
	x.text("Permission", "FULL_CONTROL")
	return c.send(x)
}

// putACL accepts only what getACL says.
func (c *call) putACL() error {
	uid, err := c.owner()
	if err != nil || c.r.Header.Get("X-Amz-Acl") != "" && c.r.ContentLength == 0 {
		return err
	}
	var policy struct {
		Grants []struct {
			ID         string `xml:"Grantee>ID"`
			Permission string
		} `xml:"AccessControlList>Grant"`
	}
	if err := c.readXML(maxSettings, &policy); err != nil {
		return err
	}
	if g := policy.Grants; len(g) != 1 || g[0].ID != strconv.Itoa(int(uid)) || g[0].Permission != "FULL_CONTROL" {
		return errACL
	}
	return nil
}
