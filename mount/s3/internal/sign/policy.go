package sign

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// Form is the fields of an upload form, by their names in lower case.
type Form map[string]string

// ParseForm returns the claim of a form, or nil if it is not signed.
func ParseForm(f Form) (*Claim, error) {
	switch {
	case f["policy"] == "" && f["signature"] == "" && f["x-amz-signature"] == "":
		return nil, nil
	case f["policy"] != "" && f["x-amz-algorithm"] == algorithm:
		at, err := time.Parse(timeFormat, f["x-amz-date"])
		if err != nil {
			return nil, fault.InvalidArgument.New("the form needs a valid x-amz-date")
		}
		c, err := newClaim(f["x-amz-credential"], f["x-amz-signature"], at)
		if err == nil {
			c.text = f["policy"]
		}
		return c, err
	case f["policy"] != "" && f["awsaccesskeyid"] != "" && f["signature"] != "":
		return &Claim{KeyID: f["awsaccesskeyid"], signature: f["signature"], text: f["policy"]}, nil
	}
	return nil, fault.InvalidArgument.New("the form needs a policy, an access key and a signature")
}

// SizeRange is the sizes that a policy allows for the file, in bytes.
type SizeRange struct{ Min, Max int64 }

// condition is a policy's demand on one field.
type condition struct {
	field, value string
	prefix       bool
}

// CheckPolicy checks a form against its own policy, whose signature the caller has verified. The
// form must have the bucket among its fields.
func CheckPolicy(f Form, now time.Time) (SizeRange, error) {
	expires, conditions, sizes, err := parsePolicy(f["policy"])
	if err != nil {
		return sizes, fault.InvalidPolicy.New("the form's policy is invalid: %v", err)
	}
	if now.After(expires) {
		return sizes, fault.AccessDenied.New("the form's policy has expired")
	}
	covered := map[string]bool{"policy": true, "signature": true, "awsaccesskeyid": true, "x-amz-signature": true}
	for _, c := range conditions {
		value, given := f[c.field]
		covered[c.field] = true
		missing := !given && c.value != ""
		if missing || !c.allows(value) {
			return sizes, fault.AccessDenied.New("the field %s does not meet the form's policy", c.field)
		}
	}
	for name := range f {
		// A checksum can only make the upload fail.
		if !covered[name] && !strings.HasPrefix(name, "x-ignore-") && !strings.HasPrefix(name, "x-amz-checksum-") {
			return sizes, fault.AccessDenied.New("the form's policy has no condition for the field %s", name)
		}
	}
	return sizes, nil
}

func (c *condition) allows(value string) bool {
	if !c.prefix {
		return value == c.value
	}
	if c.field != "content-type" {
		return strings.HasPrefix(value, c.value)
	}
	for kind := range strings.SplitSeq(value, ",") { // a browser would believe the last of a list
		if !strings.HasPrefix(strings.TrimSpace(kind), c.value) {
			return false
		}
	}
	return true
}

func parsePolicy(encoded string) (expires time.Time, conditions []condition, sizes SizeRange, err error) {
	sizes.Max = math.MaxInt64
	text, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return expires, nil, sizes, err
	}
	var doc map[string]any // not a struct, whose names would match in any case
	d := json.NewDecoder(strings.NewReader(string(text)))
	d.UseNumber()
	if err := d.Decode(&doc); err != nil {
		return expires, nil, sizes, err
	}
	expiration, _ := doc["expiration"].(string)
	list, _ := doc["conditions"].([]any)
	if expires, err = time.Parse(time.RFC3339, expiration); err != nil || len(list) == 0 {
		return expires, nil, sizes, fmt.Errorf("it needs conditions, and an expiration such as 2030-01-31T12:00:00Z")
	}
	for _, item := range list {
		if exact, _ := item.(map[string]any); len(exact) > 0 {
			for field, value := range exact {
				conditions = append(conditions, condition{field: strings.ToLower(field), value: fmt.Sprint(value)})
			}
			continue
		}
		words, _ := item.([]any)
		if len(words) != 3 {
			return expires, nil, sizes, fmt.Errorf("%v is not a condition", item)
		}
		verb, first, second := strings.ToLower(fmt.Sprint(words[0])), fmt.Sprint(words[1]), fmt.Sprint(words[2])
		least, err1 := strconv.ParseUint(first, 10, 63)
		most, err2 := strconv.ParseUint(second, 10, 63)
		switch field, named := strings.CutPrefix(first, "$"); {
		case verb == "content-length-range" && err1 == nil && err2 == nil:
			sizes = SizeRange{max(sizes.Min, int64(least)), min(sizes.Max, int64(most))}
		case named && (verb == "eq" || verb == "starts-with"):
			conditions = append(conditions, condition{strings.ToLower(field), second, verb != "eq"})
		default:
			return expires, nil, sizes, fmt.Errorf("%v is not a condition", item)
		}
	}
	return expires, conditions, sizes, nil
}
