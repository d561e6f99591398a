package sign

import (
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

func TestSignerAgreesWithAmazonsSDK(t *testing.T) {
	ours, _ := http.NewRequest("PUT", "https://host:9000/bucket/a%20%2B%C3%A4?prefix=a%20b%2F&empty=", nil)
	ours.Header.Set("Content-MD5", "1B2M2Y8AsgTpgAmY7PhCfg==")
	ours.Header.Set(hashHeader, unsigned)
	theirs := ours.Clone(t.Context())

	s := Signer{KeyID: "KEY", Secret: "secret", SessionToken: "to/ken+=", Region: "eu-west-1"}
	if err := s.Sign(ours, now); err != nil {
		t.Fatal(err)
	}
	sdk := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	key := aws.Credentials{AccessKeyID: s.KeyID, SecretAccessKey: s.Secret, SessionToken: s.SessionToken}
	if err := sdk.SignHTTP(t.Context(), key, theirs, unsigned, "s3", s.Region, now); err != nil {
		t.Fatal(err)
	}
	for name := range theirs.Header {
		if got, want := ours.Header.Get(name), theirs.Header.Get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}
