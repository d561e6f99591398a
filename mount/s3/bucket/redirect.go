package bucket

import (
	"cmp"
	"net/http"
	"net/url"

	"github.com/wakefs/wakefs/fs"
)

// redirect returns where to repeat a request that failed at an endpoint. If that is nowhere, it
// returns the failure to go on with. A region and the style of the address are remembered, and a
// Location is used only once.
func (s *S3) redirect(at endpoint, key string, f *failure) (endpoint, *failure) {
	if f.virtual && !at.virtual {
		home := *s.endpoint.Load()
		home.virtual = true
		s.endpoint.Store(&home)
		return home, nil
	}
	otherRegion := validRegion(f.region) && f.region != at.region
	if otherRegion && s.config.Region != "" {
		return at, final(fs.KindInvalid, "the bucket is in the region %s, not in %s; give that one with --region",
			s.plain(f.region), at.region)
	}
	if validRegion(f.region) && at.inRegion(f.region) != at {
		home := s.endpoint.Load().inRegion(f.region)
		s.endpoint.Store(&home)
		return at.inRegion(f.region), nil
	}
	if f.location == nil {
		return at, f
	}
	to, toKey := splitURL(f.location)
	sameObject := to.bucket == at.bucket && toKey == key
	if !sameObject || !mayFollow(at, to) {
		return at, final(fs.KindUnavailable,
			"the server redirects to an address at %s, which is not safe to follow; %s",
			s.plain(f.location.Scheme+"://"+f.location.Host), adviceNotS3)
	}
	to.region = cmp.Or(s.config.Region, to.region, at.region)
	return to, nil
}

// mayFollow reports whether the credentials for one endpoint may be sent to another.
func mayFollow(from, to endpoint) bool {
	if to.scheme != from.scheme && to.scheme != "https" {
		return false
	}
	a, fromAmazon := parseAmazon(from.host)
	b, toAmazon := parseAmazon(to.host)
	if fromAmazon && toAmazon {
		return a.domain == b.domain
	}
	return withoutPort(from.host) == withoutPort(to.host)
}

func withoutPort(host string) string { return (&url.URL{Host: host}).Hostname() }

// directions returns the region and the address to which a refusal points. Either may be missing.
func directions(res *http.Response, doc errorDocument) (region string, location *url.URL) {
	moved := res.StatusCode/100 == 3
	if moved {
		location, _ = res.Location() // Amazon's 301 has none
	}
	// Some servers name their region in every error, although they accept any.
	switch {
	case moved, doc.Code == "AuthorizationHeaderMalformed", doc.Code == "InvalidRegion",
		doc.Code == "IllegalLocationConstraintException":
		name, _ := parseAmazon(doc.Endpoint)
		region = cmp.Or(res.Header.Get("X-Amz-Bucket-Region"), doc.Region, name.region)
	}
	return region, location
}
