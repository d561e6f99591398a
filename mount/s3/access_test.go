package s3_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"mime/multipart"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
	"github.com/wakefs/wakefs/mount/s3/internal/sign"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

const denied = "403 AccessDenied"

func TestGrants(t *testing.T) {
	w := newWorld(t)
	must(w.files.MkdirAll(t.Context(), &fs.Cred{}, fs.ScriptDir, 0o755))
	w.want("200", "PUT", "other", "")
	w.want("200", "PUT", "other/f", "secret")
	w.want("200", "PUT", "bkt/f", "x")

	one := w.as(accesskey.Key{Buckets: []string{"bkt"}})
	one.has("bkt/f", "x")
	one.want(denied, "GET", "other/f", "")
	one.want(denied, "PUT", "bkt/g", "", "X-Amz-Copy-Source", "other/f")
	one.want("404 NoSuchKey", "GET", "bkt/../other/f", "")
	if body := string(one.want("200", "GET", "", "").Body); strings.Count(body, "<Name>") != 1 {
		t.Error(body)
	}
	reader := w.as(accesskey.Key{AllBuckets: true, ReadOnly: true})
	reader.has("bkt/f", "x")
	for _, request := range []string{"PUT bkt/f", "DELETE bkt/f", "POST bkt?delete", "POST bkt/f?uploads",
		"PUT bkt/f?tagging", "PUT new"} {
		method, target, _ := strings.Cut(request, " ")
		reader.want(denied, method, target, "")
	}
	w.want(denied, "PUT", "triggers/f.go", "x")
	w.as(accesskey.Key{Buckets: []string{"triggers"}}).want("200", "PUT", "triggers/f.go", "x")
	w.with(w.KeyID, "wrong").want("403 SignatureDoesNotMatch", "GET", "bkt/f", "")
	w.with("unknown", w.Secret).want("403 InvalidAccessKeyId", "GET", "bkt/f", "")
}

func TestKeysActUnderPermissions(t *testing.T) {
	w := newWorld(t)
	user := w.as(accesskey.Key{UID: 7, AllBuckets: true})
	for _, key := range []string{"open/f", "open/private", "closed/f", "tmp/roots"} {
		w.want("200", "PUT", "bkt/"+key, "x")
	}
	user.want(denied, "GET", "bkt/open/f", "")
	user.want(denied, "PUT", "mine", "")
	w.chmod("/bkt", 0o755)
	w.chmod("/bkt/open/private", 0o600)
	w.chmod("/bkt/closed", 0o700)
	w.chmod("/bkt/tmp", 0o1777)
	user.has("bkt/open/f", "x")
	user.lists("closed/", "open/f", "open/private", "tmp/", "tmp/roots")
	for _, request := range []string{
		"GET bkt/open/private", "GET bkt/open/private?tagging", "GET bkt/closed/f", "GET bkt/closed/none", "GET bkt?prefix=closed/",
		"PUT bkt/open/f", "PUT bkt/open/new/f", "DELETE bkt/open/f", "PUT bkt/tmp/roots", "DELETE bkt/tmp/roots", "DELETE bkt/tmp/",
		"DELETE bkt?cors", "POST bkt/open/f?uploads",
	} {
		method, target, _ := strings.Cut(request, " ")
		user.want(denied, method, target, "")
	}
	user.want(denied, "PUT", "bkt/tmp/stolen", "", "X-Amz-Copy-Source", "bkt/open/private")
	user.want("200", "PUT", "bkt/tmp/a/mine", "x")
	if dir, file := w.attr("/bkt/tmp/a"), w.attr("/bkt/tmp/a/mine"); dir.UID != 7 || file.UID != 7 ||
		file.Mode&fs.ModePerm != 0o644 {
		t.Errorf("%+v\n%+v", dir, file)
	}
}

func TestPublicBuckets(t *testing.T) {
	w := newWorld(t)
	anybody := w.with("", "")
	w.want("200", "PUT", "bkt/page.html", "<script>")
	w.want("200", "PUT", "bkt/private", "x")
	w.chmod("/bkt/private", 0o640)
	for _, step := range []struct {
		public     s3.Public
		read, list string
	}{{s3.PublicRead, "200", denied}, {s3.PublicList, "200", "200"}, {s3.Private, denied, denied}} {
		if err := s3.SetPublic(t.Context(), w.meta, "bkt", step.public); err != nil {
			t.Fatal(err)
		}
		h := anybody.want(step.read, "GET", "page.html", "", "Host", "bkt.s3.test:9000").Header
		if step.read == "200" && (h.Get("Content-Security-Policy") != "sandbox" ||
			h.Get("X-Content-Type-Options") != "nosniff") {
			t.Errorf("the page could run: %v", h)
		}
		anybody.want(step.list, "GET", "bkt", "")
		anybody.want(denied, "GET", "bkt/private", "")
		anybody.want(denied, "PUT", "bkt/new", "x")
		anybody.want(denied, "GET", "none/f", "")
	}
}

func TestLinks(t *testing.T) {
	w := newWorld(t)
	w.want("200", "PUT", "bkt/a b+ü", "x")
	key, endpoint := w.addKey(accesskey.Key{AllBuckets: true}), must(url.Parse(w.Endpoint))
	link := must(s3.Share(t.Context(), w.meta, endpoint, &key, "bkt", "a b+ü", time.Hour))
	send := func(want, method, link string, headers ...string) {
		t.Helper()
		r := must(http.NewRequest(method, link, nil))
		if len(headers) > 0 {
			r.Header.Set(headers[0], headers[1])
		}
		if res := must(w.Send(r)); outcome(res) != want {
			t.Errorf("%s %s: %s, want %s", method, link, outcome(res), want)
		}
	}
	send("200", "GET", link)
	send("403 SignatureDoesNotMatch", "DELETE", link)
	send("403 SignatureDoesNotMatch", "GET", strings.Replace(link, "Expires=3600", "Expires=7200", 1))
	send("403 SignatureDoesNotMatch", "GET", link+"&response-content-type=text/html")
	send(denied, "GET", sign.Presign("GET", endpoint, "/bkt/a b+ü", key.ID, key.Secret, time.Now().Add(-2*time.Hour),
		time.Hour))
	put := sign.Presign("PUT", endpoint, "/bkt/new", key.ID, key.Secret, time.Now(), time.Hour)
	send(denied, "PUT", put, "X-Amz-Copy-Source", "bkt/secret")
	send("200", "PUT", put)
	if _, err := s3.Share(t.Context(), w.meta, endpoint, &key, "bkt", "none",
		time.Hour); fs.KindOf(err) != fs.KindNotFound {
		t.Errorf("sharing a file that does not exist: %v", err)
	}
}

func TestLinkOfAnEarlierReleaseServesNoLaterFile(t *testing.T) {
	w := newWorld(t)
	w.want("200", "PUT", "bkt/d/a", "x")
	key := w.addKey(accesskey.Key{Name: accesskey.ShareKey, AllBuckets: true})
	for age, want := range map[time.Duration]string{0: "200", time.Hour: denied} {
		link := sign.Presign("GET", must(url.Parse(w.Endpoint)), "/bkt/d/a", key.ID, key.Secret, time.Now().Add(-age), 24*time.Hour)
		if res := must(w.Send(must(http.NewRequest("GET", link, nil)))); outcome(res) != want {
			t.Errorf("a link that is %v old: %s, want %s", age, outcome(res), want)
		}
	}
}

// post sends a form with a policy that is signed as by boto3.
func (w *world) post(conditions, file string, fields ...string) *s3test.Response {
	policy := base64.StdEncoding.EncodeToString(fmt.Appendf(nil,
		`{"expiration": %q, "conditions": [{"bucket": "bkt"}, %s]}`,
		time.Now().Add(time.Hour).UTC().Format(time.RFC3339), conditions))
	mac := hmac.New(sha1.New, []byte(w.Secret))
	mac.Write([]byte(policy))
	fields = append(fields, "AWSAccessKeyId", w.KeyID, "policy", policy, "signature",
		base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for i := 0; i < len(fields); i += 2 {
		_ = form.WriteField(fields[i], fields[i+1])
	}
	must(must(form.CreateFormFile("file", "photo.jpg")).Write([]byte(file)))
	if file != "cut" {
		_ = form.Close()
	}
	return must(w.with("", "").Do(w.t.Context(), "POST", "bkt", body.Bytes(), "Content-Type", form.FormDataContentType()))
}

func TestForms(t *testing.T) {
	w, big := newWorld(t), noise(1, 100<<10)
	const policy = `["starts-with", "$key", "in/"], ["content-length-range", 2, 102400], ["starts-with", "$Content-Type", "image/"]`
	good := []string{"key", "in/${filename}", "Content-Type", "image/jpeg"}
	for want, res := range map[string]*s3test.Response{
		"400 EntityTooLarge":            w.post(policy, big+"x", good...),
		"400 EntityTooSmall":            w.post(policy, "x", good...),
		"400 MalformedPOSTRequest":      w.post(policy, "cut", good...),
		denied + " key":                 w.post(policy, "xx", "key", "out/f", "Content-Type", "image/jpeg"),
		denied + " type":                w.post(policy, "xx", "key", "in/f", "Content-Type", "image/jpeg,text/html"),
		denied + " extra":               w.post(policy, "xx", append(good, "x-amz-meta-a", "1")...),
		"400 MalformedPOSTRequest head": w.post(policy, "xx", append(good, "x-ignore-a", strings.Repeat("x", 65<<10))...),
	} {
		if !strings.HasPrefix(want, outcome(res)) {
			t.Errorf("%s, want %s", outcome(res), want)
		}
	}
	w.lists()
	if w.shards.Load() != 0 {
		t.Errorf("%d shards are left", w.shards.Load())
	}
	if res := w.post(policy, big, good...); res.Status != 204 ||
		w.has("bkt/in/photo.jpg", big).Header.Get("Content-Type") != "image/jpeg" {
		t.Errorf("%s: %s", outcome(res), res.Body)
	}
}

func TestCORS(t *testing.T) {
	w := newWorld(t)
	ask := func(want, origin, method, headers string) http.Header {
		t.Helper()
		return w.with("", "").want(want, "OPTIONS", "bkt/f", "", "Origin", origin, "Access-Control-Request-Method", method,
			"Access-Control-Request-Headers", headers).Header
	}
	ask("403 AccessForbidden", "https://app.example.com", "PUT", "")
	w.want("200", "PUT", "bkt?cors", `<CORSConfiguration><CORSRule><AllowedOrigin>https://*.example.com</AllowedOrigin>
		<AllowedMethod>PUT</AllowedMethod><AllowedHeader>x-amz-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader></CORSRule></CORSConfiguration>`)
	ask("403 AccessForbidden", "https://example.com.evil.test", "PUT", "")
	ask("403 AccessForbidden", "https://app.example.com", "DELETE", "")
	ask("403 AccessForbidden", "https://app.example.com", "PUT", "x-amz-date, x-other")
	for _, h := range []http.Header{
		ask("200", "https://app.example.com", "PUT", "X-Amz-Date"),
		w.want("200", "PUT", "bkt/f", "x", "Origin", "https://app.example.com").Header,
		w.want("400 InvalidArgument", "PUT", "bkt/../f", "x", "Origin", "https://app.example.com").Header,
	} {
		if h.Get("Access-Control-Allow-Origin") != "https://app.example.com" ||
			h.Get("Access-Control-Expose-Headers") != "ETag" {
			t.Error(h)
		}
	}
}

func TestWhatIsNotOfferedIsRefused(t *testing.T) {
	w := newWorld(t)
	w.want("200", "PUT", "bkt/f", "content")
	for _, name := range []string{"retention", "legal-hold", "restore", "torrent", "renameObject", "future=1",
		"partNumber=1"} {
		w.want("501 NotImplemented", "PUT", "bkt/f?"+name, "<x/>")
		w.want("501 NotImplemented", "DELETE", "bkt/f?"+name, "")
	}
	for _, name := range []string{"versioning", "lifecycle", "notification", "object-lock", "encryption",
		"website", "inventory"} {
		w.want("501 NotImplemented", "PUT", "bkt?"+name, "<x/>")
		w.want("501 NotImplemented", "DELETE", "bkt?"+name, "")
	}
	for header, want := range map[[2]string]string{
		{"X-Amz-Server-Side-Encryption", "AES256"}:      "501 NotImplemented",
		{"X-Amz-Object-Lock-Mode", "COMPLIANCE"}:        "501 NotImplemented",
		{"X-Amz-Write-Offset-Bytes", "7"}:               "501 NotImplemented",
		{"X-Amz-Acl", "public-read"}:                    "400 AccessControlListNotSupported",
		{"X-Amz-Storage-Class", "GLACIER"}:              "400 InvalidStorageClass",
		{"X-Amz-Checksum-Xxhash64", "AAAA"}:             "400 InvalidRequest",
		{"X-Amz-Meta-Long", strings.Repeat("x", 2048)}:  "400 MetadataTooLarge",
		{"X-Amz-Meta-Long", strings.Repeat("x", 50000)}: "431",
	} {
		w.want(want, "PUT", "bkt/f", "other", header[0], header[1])
	}
	w.want("400 MalformedXML", "PUT", "bkt/f?acl", "other")
	w.want("400 EntityTooLarge", "PUT", "bkt/f?tagging", strings.Repeat(" ", 65<<10))
	w.want("404 NoSuchVersion", "DELETE", "bkt/f?versionId=1", "")
	w.want("200", "GET", "bkt?versioning", "")
	w.has("bkt/f?v=2", "content")
}
