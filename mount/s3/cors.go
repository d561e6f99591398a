package s3

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
	"github.com/wakefs/wakefs/mount/s3/internal/objects"
)

const maxCORSRules = 100

// corsRule says which pages of other origins a browser lets use a bucket.
type corsRule struct {
	ID      string
	Origins []string `xml:"AllowedOrigin"`
	Methods []string `xml:"AllowedMethod"`
	Headers []string `xml:"AllowedHeader"`
	Expose  []string `xml:"ExposeHeader"`
	MaxAge  uint32   `xml:"MaxAgeSeconds"`
}

func parseCORS(b []byte) ([]corsRule, error) {
	var q struct {
		Rules []corsRule `xml:"CORSRule"`
	}
	if err := parseXML(b, &q); err != nil {
		return nil, err
	}
	if len(q.Rules) == 0 || len(q.Rules) > maxCORSRules {
		return nil, fault.MalformedXML.New("a CORS configuration has 1 to %d rules", maxCORSRules)
	}
	for _, r := range q.Rules {
		if len(r.Origins) == 0 || len(r.Methods) == 0 {
			return nil, fault.MalformedXML.New("a CORS rule needs an origin and a method")
		}
		for _, m := range r.Methods {
			if !slices.Contains([]string{"GET", "HEAD", "PUT", "POST", "DELETE"}, m) {
				return nil, fault.InvalidRequest.New("a CORS rule cannot allow the method %q", m)
			}
		}
		for _, pattern := range slices.Concat(r.Origins, r.Headers, r.Expose) {
			if strings.Count(pattern, "*") > 1 || !fitsHeader(pattern) {
				return nil, fault.InvalidRequest.New("%q in a CORS rule has a control character, or more than one *",
					pattern)
			}
		}
	}
	return q.Rules, nil
}

// matchesAny reports whether s fits one of the patterns, in which one * stands for anything.
func matchesAny(patterns []string, s string) bool {
	s = strings.ToLower(s)
	return slices.ContainsFunc(patterns, func(p string) bool {
		head, tail, wild := strings.Cut(strings.ToLower(p), "*")
		rest, ok := strings.CutPrefix(s, head)
		return ok && (rest == "" && !wild || wild && strings.HasSuffix(rest, tail))
	})
}

// applyCORS sets the headers of the first rule that allows the request's origin to use a method
// with a list of headers, and reports whether there is one.
func (c *call) applyCORS(method, headers string) (bool, error) {
	settings, err := c.bucketSettings()
	if err != nil || settings.Xattrs[objects.CORSXattr] == "" {
		return false, err
	}
	rules, err := parseCORS([]byte(settings.Xattrs[objects.CORSXattr]))
	origin := c.r.Header.Get("Origin")
	names := strings.FieldsFunc(headers, func(r rune) bool { return r == ',' || r == ' ' })
	for _, r := range rules {
		if !matchesAny(r.Origins, origin) || !slices.Contains(r.Methods, method) ||
			slices.ContainsFunc(names, func(name string) bool { return !matchesAny(r.Headers, name) }) {
			continue
		}
		if slices.Contains(r.Origins, "*") {
			origin = "*"
		} else {
			c.set("Access-Control-Allow-Credentials", "true")
		}
		c.set("Access-Control-Allow-Origin", origin)
		c.set("Access-Control-Allow-Methods", strings.Join(r.Methods, ", "))
		if len(names) > 0 {
			c.set("Access-Control-Allow-Headers", strings.Join(names, ", "))
		}
		if len(r.Expose) > 0 {
			c.set("Access-Control-Expose-Headers", strings.Join(r.Expose, ", "))
		}
		if r.MaxAge > 0 {
			c.set("Access-Control-Max-Age", strconv.Itoa(int(r.MaxAge)))
		}
		return true, nil
	}
	return false, err
}

// allowOrigin lets the page that sent a request read the response, if a rule says so.
func (c *call) allowOrigin() (err error) {
	c.set("Vary", "Origin")
	if c.r.Header.Get("Origin") != "" && c.Bucket != "" {
		_, err = c.applyCORS(c.r.Method, "")
	}
	return err
}

func (c *call) preflight() error {
	method := c.r.Header.Get("Access-Control-Request-Method")
	if method == "" || c.r.Header.Get("Origin") == "" {
		return fault.InvalidRequest.New("%s needs Origin and Access-Control-Request-Method", http.MethodOptions)
	}
	c.set("Vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method")
	allowed, err := c.applyCORS(method, strings.Join(c.r.Header.Values("Access-Control-Request-Headers"), ","))
	if err == nil && !allowed {
		return fault.CORSForbidden.New("no CORS rule of the bucket allows this origin, method and headers")
	}
	return err
}

func (c *call) getCORS() error {
	b, err := c.objects.Bucket(c.ctx, c.cred, c.Bucket)
	if err != nil {
		return err
	}
	if b.Xattrs[objects.CORSXattr] == "" {
		return fault.NoSuchCORS.New("the bucket has no CORS rules")
	}
	rules, err := parseCORS([]byte(b.Xattrs[objects.CORSXattr]))
	if err != nil {
		return err
	}
	x := newDocument("CORSConfiguration", true) // not the stored text, which could be a page
	each := func(name string, values []string) {
		for _, v := range values {
			x.text(name, v)
		}
	}
	for _, r := range rules {
		x.open("CORSRule")
		x.optional("ID", r.ID)
		each("AllowedOrigin", r.Origins)
		each("AllowedMethod", r.Methods)
		each("AllowedHeader", r.Headers)
		each("ExposeHeader", r.Expose)
		if r.MaxAge > 0 {
			x.number("MaxAgeSeconds", int64(r.MaxAge))
		}
		x.close()
	}
	return c.send(x)
}

func (c *call) putCORS() error {
	b, err := c.readBody(maxSettings, c.r.Header)
	if err == nil {
		_, err = parseCORS(b)
	}
	if err != nil {
		return err
	}
	return c.objects.SetBucketXattr(c.ctx, c.cred, c.Bucket, objects.CORSXattr, string(b))
}

func (c *call) deleteCORS() error {
	return c.noContent(c.objects.SetBucketXattr(c.ctx, c.cred, c.Bucket, objects.CORSXattr, ""))
}
