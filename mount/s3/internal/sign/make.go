package sign

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// DefaultRegion is the one that clients assume.
const DefaultRegion = "us-east-1"

// Signer is what a client signs its requests with.
type Signer struct {
	KeyID        string
	Secret       string
	SessionToken string // only temporary credentials have one
	Region       string // DefaultRegion if empty
}

// Sign signs a request with a permanent key, for DefaultRegion.
func Sign(r *http.Request, keyID, secret string, at time.Time) error {
	return Signer{KeyID: keyID, Secret: secret}.Sign(r, at)
}

// Sign adds an Authorization header that covers the host, Content-MD5 and all x-amz headers. The
// body is not signed unless the request has its hash in one of these.
func (s Signer) Sign(r *http.Request, at time.Time) error {
	c := &Claim{time: at.UTC().Format(timeFormat)}
	c.scope = c.time[:8] + "/" + cmp.Or(s.Region, DefaultRegion) + "/s3/aws4_request"
	if s.SessionToken != "" {
		r.Header.Set("X-Amz-Security-Token", s.SessionToken)
	}
	r.Header.Set("X-Amz-Date", c.time)
	if r.Header.Get(hashHeader) == "" {
		r.Header.Set(hashHeader, unsigned)
	}
	signed := []string{"host"}
	for name := range r.Header {
		if strings.HasPrefix(name, "X-Amz-") || name == "Content-Md5" {
			signed = append(signed, strings.ToLower(name))
		}
	}
	slices.Sort(signed)
	names := strings.Join(signed, ";")
	if err := c.canonicalize(r, r.URL.Query(), names, r.Header.Get(hashHeader)); err != nil {
		return err
	}
	c.deriveKey(s.Secret)
	r.Header.Set("Authorization", algorithm+" Credential="+s.KeyID+"/"+c.scope+", SignedHeaders="+names+
		", Signature="+c.sign(c.stringToSign(c.paths[0])))
	return nil
}

// Presign returns a URL that allows one method on a path, from at until life has passed. endpoint
// has only a scheme, a host, and any further parameters to sign.
func Presign(method string, endpoint *url.URL, path, keyID, secret string, at time.Time, life time.Duration) string {
	c := &Claim{method: method, time: at.UTC().Format(timeFormat)}
	c.scope = c.time[:8] + "/" + DefaultRegion + "/s3/aws4_request"
	values := endpoint.Query()
	maps.Copy(values, url.Values{
		"X-Amz-Algorithm": {algorithm}, "X-Amz-Credential": {keyID + "/" + c.scope}, "X-Amz-Date": {c.time},
		"X-Amz-Expires": {strconv.Itoa(int(life.Seconds()))}, "X-Amz-SignedHeaders": {"host"},
	})
	query := string(appendQuery(nil, values))
	host := endpoint.Host
	if port := endpoint.Port(); endpoint.Scheme+port == "http80" || endpoint.Scheme+port == "https443" {
		host = strings.TrimSuffix(host, ":"+port) // as clients do
	}
	c.canonical, path = query+"\nhost:"+host+"\n\nhost\n"+unsigned, Escape(path, true)
	c.deriveKey(secret)
	return endpoint.Scheme + "://" + host + path + "?" + query + "&X-Amz-Signature=" + c.sign(c.stringToSign(path))
}
