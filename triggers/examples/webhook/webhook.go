// Notifies a web service of each file that arrives below /notify, with a JSON POST request.
//
// The X-Signature header holds the HMAC-SHA256 of the body, keyed with the secret webhook-key, so
// the service can authenticate the request. A request may be sent twice, with the same
// Idempotency-Key. File names need not be valid UTF-8, so the "uri" field has the exact path,
// percent-encoded.
//
// To use it, put your URL into the allow directive and the constant, and set the secret.
//
//wake:on arrive,folder /notify/** !temporary
//wake:allow http https://hooks.example.com/
//wake:secret webhook-key
//wake:attempts 10
package webhook

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

const hook = "https://hooks.example.com/files"

// Handle posts the event to the web service.
func Handle(c *wake.Context, e wake.Event) error {
	key, err := c.Secret("webhook-key")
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
	res, err := c.HTTP(wake.Request{Method: "POST", URL: hook, Body: body, Header: map[string]string{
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
	err = fmt.Errorf("%s: status %d", hook, res.Status)
	// A busy service says when to come back. For a day, that uses up no attempt.
	seconds, bad := strconv.Atoi(res.Header["Retry-After"])
	if bad == nil && c.Now().Sub(e.Time) < 24*time.Hour {
		return wake.RetryAfter(time.Duration(min(max(seconds, 1), 3600))*time.Second, err)
	}
	return err // the event will be retried
}
