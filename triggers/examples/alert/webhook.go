package alert

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// post sends a message to the webhook.
func post(c *wake.Context, text string) error {
	format := webhookFormat()
	header := map[string]string{"Content-Type": "text/plain; charset=utf-8", "Idempotency-Key": c.Key()}
	request := wake.Request{Method: "POST", URL: Webhook, Header: header, Body: []byte(clip(text, maxPost, cutShort))}
	if format != "text" {
		header["Content-Type"] = "application/json"
		request.Body, _ = json.Marshal(payload(format, string(request.Body))) // these types cannot fail
	}
	if format == "discord" && !strings.Contains(Webhook, "wait=") { // or it hides its failures
		address, query, _ := strings.Cut(Webhook, "?")
		request.URL = strings.TrimSuffix(address+"?wait=true&"+query, "&")
	}

	res, err := c.HTTP(request)
	if err == nil && res.Status/100 != 2 {
		return fmt.Errorf("the webhook responds with status %d; check the parameters Webhook and Format", res.Status)
	}
	return err
}

func webhookFormat() string {
	isDiscord := strings.HasPrefix(Webhook, "https://discord.com/") || strings.HasPrefix(Webhook, "https://discordapp.com/")
	switch {
	case strings.HasPrefix(Webhook, "https://hooks.slack.com/"), isDiscord && strings.Contains(Webhook, "/slack"):
		return "json"
	case isDiscord:
		return "discord"
	}
	return Format
}

// The longest texts, in bytes. ntfy turns 4,096 into an attachment, and Discord refuses more than
// 2,000 characters.
const (
	maxPost    = 4000
	maxDiscord = 2000
	maxSubject = 200
)

const cutShort = "...\nFor the rest, run `wakefs status --check`.\n"

// clip shortens a text to limit bytes, of which the last are then ending.
func clip(text string, limit int, ending string) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit-len(ending)], "") + ending
}

func subjectOf(text string) string {
	subject, _, _ := strings.Cut(text, "\n")
	return clip(subject, maxSubject, "...")
}

type object = map[string]any

// payload returns the JSON that a service takes. No file's name in the text may mention anybody.
func payload(format, text string) object {
	switch format {
	case "discord":
		return object{"content": clip(text, maxDiscord, cutShort), "allowed_mentions": object{"parse": []string{}}}
	case "gotify":
		return object{"title": subjectOf(text), "message": text, "priority": 5}
	case "teams":
		attachment := object{"contentType": "application/vnd.microsoft.card.adaptive", "contentUrl": nil, "content": card(text)}
		return object{"type": "message", "attachments": []object{attachment}}
	}
	// Slack takes <…> for a link or a mention.
	return object{"text": strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(text)}
}

// card returns an Adaptive Card with a block for each line.
func card(text string) object {
	blocks := []object{}
	for _, line := range strings.Split(text, "\n") {
		if line != "" {
			blocks = append(blocks, object{"type": "TextBlock", "text": line, "wrap": true})
		}
	}
	return object{
		"$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "type": "AdaptiveCard", "version": "1.2",
		"body": blocks,
	}
}
