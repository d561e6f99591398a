package wake_test

import (
	"errors"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// The requests and signatures are the examples in Amazon's documentation of S3.
func TestSignS3(t *testing.T) {
	const (
		bucket = "https://examplebucket.s3.amazonaws.com"
		text   = "Welcome to Amazon S3."
		put    = "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd"
	)
	key := wake.S3Key{ID: "AKIAIOSFODNN7EXAMPLE", Secret: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"}
	host := waketest.NewHost(map[string]string{"/f": "<<" + text + ">>"}, nil)
	c := wake.NewContext(host, wake.Invocation{
		Now: func() time.Time { return time.Date(2013, 5, 24, 0, 0, 0, 0, time.UTC) },
	})
	header := map[string]string{
		"Date": "Fri, 24 May 2013 00:00:00 GMT", "x-amz-storage-class": "REDUCED_REDUNDANCY",
	}
	for _, tt := range []struct {
		r               wake.Request
		path, signature string
	}{
		{wake.Request{Method: "PUT", URL: bucket + "/test$file.text", Header: header,
			Body: []byte(text)}, "/test%24file.text", put},
		{wake.Request{Method: "PUT", URL: bucket + "/test$file.text", Header: header,
			BodyFile: "/f", BodyOffset: 2, BodyLength: int64(len(text))}, "/test%24file.text", put},
		{wake.Request{URL: bucket + "?lifecycle"}, "/?lifecycle=",
			"fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"},
		{wake.Request{URL: bucket + "/?prefix=J&max-keys=2"}, "/?max-keys=2&prefix=J",
			"34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"},
	} {
		r := tt.r
		for range 2 { // a request can be signed again
			var err error
			r, err = c.SignS3(r, key)
			signed := strings.HasSuffix(r.Header["Authorization"], "Signature="+tt.signature)
			if err != nil || r.URL != bucket+tt.path || !signed {
				t.Errorf("%s: %+v, %v", tt.path, r, err)
			}
		}
	}
	if len(header) != 2 {
		t.Errorf("the caller's header has changed: %v", header)
	}
	for _, bad := range []string{"/key", bucket + "/100%", bucket + "/a#b", bucket + "/?a=%"} {
		if _, err := c.SignS3(wake.Request{URL: bad}, key); !errors.Is(err, fs.ErrInvalid) {
			t.Errorf("%s: %v", bad, err)
		}
	}
}
