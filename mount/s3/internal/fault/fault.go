// Package fault has the errors of the S3 protocol, and maps those of the file system to them.
package fault

import (
	"errors"
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// Code is what a client's program acts on.
type Code struct {
	Name   string
	Status int // of HTTP
}

// The codes. Those in the last group are not Amazon's.
var (
	AccessDenied          = Code{"AccessDenied", 403}
	ACLNotSupported       = Code{"AccessControlListNotSupported", 400}
	AuthorizationInvalid  = Code{"AuthorizationHeaderMalformed", 400}
	BadDigest             = Code{"BadDigest", 400}
	BucketAlreadyExists   = Code{"BucketAlreadyExists", 409}
	BucketNotEmpty        = Code{"BucketNotEmpty", 409}
	ContentSHA256Mismatch = Code{"XAmzContentSHA256Mismatch", 400}
	CORSForbidden         = Code{"AccessForbidden", 403}
	EntityTooLarge        = Code{"EntityTooLarge", 400}
	EntityTooSmall        = Code{"EntityTooSmall", 400}
	IncompleteBody        = Code{"IncompleteBody", 400}
	InternalError         = Code{"InternalError", 500}
	InvalidAccessKey      = Code{"InvalidAccessKeyId", 403}
	InvalidArgument       = Code{"InvalidArgument", 400}
	InvalidBucketName     = Code{"InvalidBucketName", 400}
	InvalidDigest         = Code{"InvalidDigest", 400}
	InvalidPart           = Code{"InvalidPart", 400}
	InvalidPartOrder      = Code{"InvalidPartOrder", 400}
	InvalidPolicy         = Code{"InvalidPolicyDocument", 400}
	InvalidRange          = Code{"InvalidRange", 416}
	InvalidRequest        = Code{"InvalidRequest", 400}
	InvalidStorageClass   = Code{"InvalidStorageClass", 400}
	InvalidTag            = Code{"InvalidTag", 400}
	KeyTooLong            = Code{"KeyTooLongError", 400}
	MalformedForm         = Code{"MalformedPOSTRequest", 400}
	MalformedPolicy       = Code{"MalformedPolicy", 400}
	MalformedXML          = Code{"MalformedXML", 400}
	MetadataTooLarge      = Code{"MetadataTooLarge", 400}
	MethodNotAllowed      = Code{"MethodNotAllowed", 405}
	MissingContentLength  = Code{"MissingContentLength", 411}
	NoSuchBucket          = Code{"NoSuchBucket", 404}
	NoSuchCORS            = Code{"NoSuchCORSConfiguration", 404}
	NoSuchKey             = Code{"NoSuchKey", 404}
	NoSuchPolicy          = Code{"NoSuchBucketPolicy", 404}
	NoSuchTagSet          = Code{"NoSuchTagSet", 404}
	NoSuchUpload          = Code{"NoSuchUpload", 404}
	NoSuchVersion         = Code{"NoSuchVersion", 404}
	NotImplemented        = Code{"NotImplemented", 501}
	PreconditionFailed    = Code{"PreconditionFailed", 412}
	RequestTimeout        = Code{"RequestTimeout", 400}
	ServiceUnavailable    = Code{"ServiceUnavailable", 503}
	SignatureDoesNotMatch = Code{"SignatureDoesNotMatch", 403}
	SlowDown              = Code{"SlowDown", 503}
	TimeTooSkewed         = Code{"RequestTimeTooSkewed", 403}

	ExistingObjectIsDirectory = Code{"ExistingObjectIsDirectory", 409}
	InsufficientStorage       = Code{"InsufficientStorage", 507}
	ObjectParentIsFile        = Code{"ObjectParentIsFile", 409}
	QuotaExceeded             = Code{"QuotaExceeded", 403}
	TooManyUploads            = Code{"TooManyUploads", 400}
)

// Error is an error as a client gets it.
type Error struct {
	Code
	Message string
	Details [][2]string // more elements of the response, by name
}

func (e *Error) Error() string { return e.Name + ": " + e.Message }

// New returns an error with this code and a message for people.
func (c Code) New(format string, args ...any) *Error {
	return &Error{Code: c, Message: fmt.Sprintf(format, args...)}
}

// Matches reports whether err is an *Error with this code.
func (c Code) Matches(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Code == c
}

// From returns what a client is told about an error. The causes of server errors are left out,
// because they name disks and addresses.
func From(err error) *Error {
	var e *Error
	if errors.As(err, &e) {
		return e
	}
	if errors.Is(err, client.ErrNoBuffer) {
		return SlowDown.New("too many uploads are running; try again")
	}
	switch fs.KindOf(err) {
	case fs.KindAccess, fs.KindPermission:
		return AccessDenied.New("the permissions of the file or its folder do not allow this")
	case fs.KindQuota:
		return QuotaExceeded.New("this would exceed a folder's quota; delete objects, " +
			"abort unfinished uploads, or have the quota raised")
	case fs.KindNoSpace:
		return InsufficientStorage.New("the file system is full")
	case fs.KindUnavailable, fs.KindNotLeader, fs.KindStale, fs.KindTimeout, fs.KindCanceled, fs.KindConflict,
		fs.KindNotFound:
		return ServiceUnavailable.New("the request cannot be served at the moment; try again")
	}
	return InternalError.New("the request failed; the node's log has the reason")
}
