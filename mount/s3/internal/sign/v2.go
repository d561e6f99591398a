package sign

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// Signatures of version 2 are accepted only in forms and in the URLs of objects, which boto3 makes
// by default.

// signedInV2 lists the parameters that version 2 signs. It leaves all others open to change, so a
// URL may have none that selects an operation.
var signedInV2 = []string{
	"acl", "partNumber", "response-cache-control", "response-content-disposition", "response-content-encoding",
	"response-content-language", "response-content-type", "response-expires", "tagging", "uploadId", "uploads",
	"versionId",
}

func parseQueryV2(r *http.Request, query url.Values, resource string, now time.Time) (*Claim, error) {
	if _, key, _ := strings.Cut(strings.TrimPrefix(resource, "/"), "/"); key == "" || query.Has("attributes") {
		return nil, fault.InvalidRequest.New("signatures of version 2 work only for reading and writing objects; use version 4")
	}
	expires, err := strconv.ParseInt(query.Get("Expires"), 10, 64)
	switch {
	case err != nil:
		return nil, fault.AccessDenied.New("the URL needs a valid Expires")
	case expires < now.Unix():
		return nil, fault.AccessDenied.New("the URL has expired")
	case expires > now.Add(MaxExpiry+maxSkew).Unix():
		return nil, fault.AccessDenied.New("a presigned URL can be valid for at most seven days")
	}
	headers := map[string]string{}
	for _, from := range []map[string][]string{query, r.Header} {
		for name, values := range from {
			name = strings.ToLower(name)
			if !strings.HasPrefix(name, "x-amz-") {
				continue
			}
			value := strings.Join(values, ",")
			if other, ok := headers[name]; ok && other != value {
				return nil, fault.InvalidArgument.New("%s has two values", name)
			}
			headers[name] = value
		}
	}
	lines := []string{r.Method, r.Header.Get("Content-Md5"), r.Header.Get("Content-Type"), query.Get("Expires")}
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		lines = append(lines, name+":"+headers[name])
	}
	separator := "?"
	for _, name := range signedInV2 {
		for _, value := range query[name] {
			resource, separator = resource+separator+name, "&"
			if value != "" {
				resource += "=" + value
			}
		}
	}
	text := strings.Join(append(lines, resource), "\n")
	return &Claim{KeyID: query.Get("AWSAccessKeyId"), signature: query.Get("Signature"), text: text}, nil
}

func signV2(secret, text string) string {
	h := hmac.New(sha1.New, []byte(secret))
	h.Write([]byte(text))
	return base64.StdEncoding.EncodeToString(h.Sum(nil))
}
