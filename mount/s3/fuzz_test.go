package s3

import (
	"encoding/xml"
	"io"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// FuzzXML checks that every parser of XML answers with a client's error, and that the error is XML.
func FuzzXML(f *testing.F) {
	f.Add(`<Delete><Quiet>true</Quiet><Object><Key>a&amp;b</Key><VersionId>null</VersionId></Object></Delete>`)
	f.Add(`<C><Part><PartNumber>1</PartNumber><ETag>"a"</ETag><ChecksumCRC32>AAAAAA==</ChecksumCRC32></Part></C>`)
	f.Add(`<Tagging><TagSet><Tag><Key>k</Key><Value>v w</Value></Tag></TagSet></Tagging>`)
	f.Add(`<C><CORSRule><AllowedOrigin>*.a</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></C>`)
	f.Add(`<!DOCTYPE x [<!ENTITY a "b">]><x>&a;</x>`)
	f.Fuzz(func(t *testing.T, text string) {
		b := []byte(text)
		_, partsErr := parseParts(b)
		_, corsErr := parseCORS(b)
		tags, tagsErr := parseTagging(b, maxObjectTags)
		if again, err := encodeTags(decodeTags(tags), maxObjectTags); err != nil || again != tags {
			t.Errorf("the tags %q come back as %q, %v", tags, again, err)
		}
		for _, err := range []error{
			partsErr, corsErr, tagsErr, parseXML(b, new(deleteRequest)), parseXML(b, new(bucketConfiguration)),
		} {
			if err == nil {
				continue
			}
			e, x := fault.From(err), newDocument("Error", false)
			x.text("Message", printable(e.Message))
			if e.Status != 400 || xml.Unmarshal(x.end(), new(struct{})) != nil {
				t.Errorf("%d %q", e.Status, x.end())
			}
		}
	})
}

// FuzzForm checks that a form is read within its bounds, or refused with a client's error.
func FuzzForm(f *testing.F) {
	f.Add("--b\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\n${filename}\r\n" +
		"--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\r\ndata\r\n--b--\r\n")
	f.Fuzz(func(t *testing.T, body string) {
		form, part, err := readForm(strings.NewReader(body), "multipart/form-data; boundary=b")
		if err == nil {
			_, err = io.ReadAll(&formFile{r: part})
		}
		if err != nil && fault.From(err).Status != 400 || len(form["key"]) > 2*maxFormHead {
			t.Error(err, len(form["key"]))
		}
	})
}
