// Notifies a web service of each file that arrives below In, with a JSON POST request.
//
// The X-Signature header holds the HMAC-SHA256 of the body, keyed with the secret named by Key, so
// the service can authenticate the request. A request may be sent twice, with the same
// Idempotency-Key. File names need not be valid UTF-8, so the "uri" field has the exact path,
// percent-encoded. While the service is unreachable or busy, the events wait, for up to a day.
//
// To use it, set URL, add the secret, and run `wakefs function allow webhook`.
//
//wake:on ready ${In}/**
//wake:allow read ${In}
//wake:allow http ${URL}
//wake:secret ${Key}
package webhook

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// Where the files arrive.
	//
	//wake:param folder
	In = "/notify"
	// Where to post the reports.
	//
	//wake:param url
	URL = "https://hooks.example.com/files"
	// The secret that signs them.
	//
	//wake:param secret
	Key = "webhook-key"
)

// Handle posts the event to the web service.
func Handle(c *wake.Context, e wake.Event) error {
	key, err := c.Secret(Key)
	if err != nil {
		return err
	}
	body, err := json.Marshal(map[string]any{
		"event": string(e.Type), "path": e.Path, "uri": (&url.URL{Path: e.Path}).String(),
		"size": e.Size, "version": e.Version, "time": e.Time.UTC().Format(time.RFC3339),
	})
	if err != nil {
		return err
	}
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write(body)
	res, err := c.HTTP(wake.Request{Method: "POST", URL: URL, Body: body, Header: map[string]string{
		"Content-Type":    "application/json",
		"Idempotency-Key": c.Key(),
		"X-Signature":     "sha256=" + hex.EncodeToString(mac.Sum(nil)),
	}})
	if err != nil {
		return err
	}
	if res.Status/100 == 2 {
		return nil
	}
	service, _, _ := strings.Cut(URL, "?") // the query may hold a key
	return fmt.Errorf("%s: status %d", service, res.Status)
}
