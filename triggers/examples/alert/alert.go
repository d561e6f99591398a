// Reports what needs a person, by mail or to a webhook, when it begins, grows and ends.
//
// Each minute it compares the list of `wakefs status --check` with the one that it remembers. It
// writes what has changed as a message into In/mail and In/webhook, and the arrival of that file
// sends it. So a message waits while its server is unreachable, and the checks go on. To try it,
// put a line of text into a file there.
//
// A cluster without a quorum runs no function. To hear of that, set Ping to the address of a
// service that warns you when the requests stop.
//
//	wakefs function install alert --set Webhook=https://ntfy.sh/TOPIC
//	wakefs function allow alert
//
//wake:every "${When}"
//wake:on arrive ${In}/mail/* ${In}/webhook/* !temporary
//wake:order directory
//wake:history off
//wake:allow status
//wake:allow write ${In}
//wake:allow http ${Webhook} ${Ping}
//wake:allow tcp ${Server}
//wake:secret ${Password}
package alert

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakemail"
)

var (
	// Where it remembers the problems, and keeps the messages that are not sent yet.
	//
	//wake:param folder
	In = "/alerts"
	// What the messages call this cluster.
	//
	//wake:param
	Name = "wakefs"

	// Where to post the messages, such as a topic of ntfy or a webhook of Slack.
	//
	//wake:param url
	Webhook = ""
	// How to post them: as text, as JSON with the key "text", or for one of these services. The
	// addresses of Slack and Discord are recognized.
	//
	//wake:param oneof=text,json,discord,gotify,teams
	Format = "text"
	// An address to request after each check, unless a message is still to be sent.
	//
	//wake:param url
	Ping = ""

	// The addresses to send mail to, separated by commas.
	//
	//wake:param
	To = ""
	// The sender's address. The default is the first recipient.
	//
	//wake:param
	From = ""
	// The SMTP server, as HOST:PORT.
	//
	//wake:param host
	Server = ""
	// TLS: starttls as on port 587, implicit as on port 465, or none for a local relay.
	//
	//wake:param oneof=starttls,implicit,none
	TLS = "starttls"
	// The user to log in as. If it is empty, the function does not log in.
	//
	//wake:param
	User = ""
	// The secret that holds the user's password.
	//
	//wake:param secret
	Password = ""

	// When to check.
	//
	//wake:param schedule
	When = "1m"
	// How long a problem must last to be reported, so that the restart of a node is not.
	//
	//wake:param duration
	Lasts = "30s"
	// How long a problem must be gone to have ended. It doubles whenever the problem returns. It is
	// also the pause before a problem that has grown is reported again, and doubles then too.
	//
	//wake:param duration
	Quiet = "5m"
)

// Handle checks the cluster on the schedule, and sends a message that has arrived.
func Handle(c *wake.Context, e wake.Event) error {
	if e.Type == wake.Every {
		return check(c)
	}

	text, err := c.ReadText(e.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // somebody has withdrawn it
	}
	if err != nil {
		return err
	}

	if path.Base(path.Dir(e.Path)) == "mail" {
		err = sendMail(c, e, text)
	} else {
		err = post(c, text)
	}
	if err != nil {
		return err
	}
	return c.Remove(e.Path)
}

// outboxes returns the folders of the ways of sending that are set.
func outboxes() (folders []string) {
	if To != "" || Server != "" {
		folders = append(folders, path.Join(In, "mail"))
	}
	if Webhook != "" {
		folders = append(folders, path.Join(In, "webhook"))
	}
	return folders
}

// check compares the cluster's problems with the known ones, and writes a message about the news.
func check(c *wake.Context) error {
	if len(outboxes()) == 0 {
		return wake.Permanent(errors.New("there is nowhere to report to; set Webhook, or To and Server"))
	}
	problems, err := c.Attention()
	if errors.Is(err, fs.ErrPermission) {
		return wake.Permanent(err)
	}
	if err != nil {
		return wake.RetryAfter(10*time.Second, err) // such as during an election
	}

	file := path.Join(In, "problems.json")
	before, err := c.ReadFile(file)
	known := incidents{}
	var news []string
	switch {
	case errors.Is(err, fs.ErrNotExist):
		news = []string{"alerts are on\nProblems are reported like this, when they begin and when they end."}
		err = makeFolders(c)
	case err == nil:
		err = json.Unmarshal(before, &known)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}

	hasNew := slices.ContainsFunc(problems, func(p wake.Problem) bool { return known[p.ID] == nil })
	news = append(news, known.update(problems, c.Now())...)
	after, err := json.Marshal(known)
	if err != nil {
		return err
	}
	if string(after) != string(before) {
		if err := c.WriteFile(file, after); err != nil {
			return err
		}
	}

	waiting, err := resend(c)
	switch {
	case err != nil:
		return err
	case len(news) > 0:
		return enqueue(c, compose(news))
	case waiting > 0: // so that the ping's service warns of that
		c.Log("messages wait in", In)
	case !hasNew: // a ping that hangs would take back what this call has noted
		ping(c)
	}
	return nil
}

// makeFolders creates the outboxes, in a folder that other users cannot read.
func makeFolders(c *wake.Context) error {
	isNew := !c.Exists(In)
	for _, folder := range outboxes() {
		if err := c.MkdirAll(folder); err != nil {
			return err
		}
	}
	if isNew {
		return c.Chmod(In, 0o700)
	}
	return nil
}

// An incident is a problem from when it is first seen until a day after its end.
type incident struct {
	Node  string    `json:"node,omitempty"`
	What  string    `json:"what,omitempty"` // as it was reported; empty if it was not, or has ended
	Began time.Time `json:"began,omitzero"` // zero after its end
	Gone  time.Time `json:"gone,omitzero"`  // since when it has not been seen
	Quiet int       `json:"quiet"`          // how many times Quiet it must be gone to have ended

	Least    string        `json:"least,omitempty"`   // its mildest text since the last report
	Reported time.Time     `json:"reported,omitzero"` // when it was last reported
	Pause    time.Duration `json:"pause,omitempty"`   // from then until the next report
}

// incidents are by the problem's ID.
type incidents map[string]*incident

const day = 24 * time.Hour

// update takes the present problems, and returns a paragraph for each change.
func (known incidents) update(problems []wake.Problem, now time.Time) (news []string) {
	present, unreachable := map[string]bool{}, map[string]bool{}
	for _, p := range problems {
		present[p.ID] = true
		if p.Kind == "node-unreachable" {
			unreachable[p.Node] = true
		}
		if known[p.ID] == nil {
			known[p.ID] = &incident{Node: p.Node, Quiet: 1}
		}
		if known[p.ID].see(p, now) {
			news = append(news, p.What+"\nWhat to do: "+p.Advice)
		} else if known[p.ID].seeGrowth(p, now) {
			news = append(news, "update: "+p.What+"\nWhat to do: "+p.Advice)
		}
	}

	for _, id := range slices.Sorted(maps.Keys(known)) {
		in := known[id]
		if present[id] || unreachable[in.Node] { // nothing is known of such a node's disks
			continue
		}
		if in.Gone.IsZero() {
			in.Gone = now
		}

		quiet, gone := min(time.Duration(in.Quiet)*duration(Quiet), day), now.Sub(in.Gone)
		switch {
		case gone < quiet:
		case in.What != "":
			news = append(news, "resolved: "+in.What+"\nIt lasted from "+stamp(in.Began)+" to "+stamp(in.Gone)+".")
			*in = incident{Gone: now, Quiet: min(2*in.Quiet, 1<<12)}
		case in.Quiet == 1 || gone >= day:
			delete(known, id)
		default:
			in.Began = time.Time{}
		}
	}
	return news
}

// see notes that the problem is present, and reports whether it is to be reported now.
func (in *incident) see(p wake.Problem, now time.Time) bool {
	in.Node = p.Node
	in.Gone = time.Time{}
	if in.Began.IsZero() || in.Began.After(now) { // the clock may have been set back
		in.Began = now
	}
	if in.What != "" || now.Sub(in.Began) < duration(Lasts) {
		return false
	}

	in.report(p, now)
	return true
}

func (in *incident) report(p wake.Problem, now time.Time) {
	in.What = p.What
	in.Least = p.What
	in.Reported = now
	in.Pause = min(max(2*in.Pause, duration(Quiet)), day)
}

// growing are the kinds whose text changes only with the harm. Others have an age or a progress in
// it, and when they get worse, a problem of another kind begins.
var growing = []string{
	"function-fails", "function-waits", "lost", "unreadable", "metadata-damaged", "disk-corrupts", "certificate-expires",
	"quota-low",
}

// seeGrowth reports whether a problem has grown since its last report, and the pause is over.
func (in *incident) seeGrowth(p wake.Problem, now time.Time) bool {
	if in.What == "" || !slices.Contains(growing, p.Kind) {
		return false
	}
	if !isWorse(cmp.Or(in.Least, in.What), p.What) {
		in.Least = p.What
		return false
	}
	if now.Sub(in.Reported).Abs() < in.Pause { // the clock may have been set back
		return false
	}

	in.report(p, now)
	return true
}

// isWorse reports whether the text of a problem has changed, other than by a count that has fallen.
func isWorse(before, after string) bool {
	old := strings.Fields(before)
	for i, word := range strings.Fields(after) {
		if i == len(old) {
			return true
		}
		if word != old[i] {
			was, wasErr := strconv.Atoi(old[i])
			is, isErr := strconv.Atoi(word)
			return wasErr != nil || isErr != nil || is > was
		}
	}
	return false
}

// duration returns the value of a parameter, which was checked when it was set.
func duration(param string) time.Duration {
	d, _ := time.ParseDuration(param)
	return d
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

// maxNews is how many changes a message describes.
const maxNews = 10

// compose returns a message. Its first line is the subject.
func compose(news []string) string {
	if len(news) == 1 {
		return Name + ": " + news[0] + "\n"
	}

	subject, _, _ := strings.Cut(news[0], "\n")
	body := strings.Join(news[:min(len(news), maxNews)], "\n\n")
	if len(news) > maxNews {
		body += fmt.Sprintf("\n\n%d more have changed; see `wakefs status --check`.", len(news)-maxNews)
	}
	return fmt.Sprintf("%s: %s (and %d more)\n\n%s\n", Name, subject, len(news)-1, body)
}

func enqueue(c *wake.Context, message string) error {
	name := c.Now().UTC().Format("20060102-150405-") + c.Key()[:8] + ".txt"
	for _, folder := range outboxes() {
		if err := c.WriteFile(path.Join(folder, name), []byte(message)); err != nil {
			return err
		}
	}
	return nil
}

// resend counts the messages that wait. It writes the old ones anew, so that they arrive again:
// their events may have been given up.
func resend(c *wake.Context) (waiting int, err error) {
	for _, folder := range outboxes() {
		list, err := c.ReadDir(folder)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return 0, err
		}
		waiting += len(list)

		for _, info := range list {
			if info.IsDir() || c.Now().Sub(info.ModTime()) < 30*time.Minute {
				continue
			}
			name := path.Join(folder, info.Name())
			message, err := c.ReadFile(name)
			if err != nil {
				return 0, err
			}
			if err := c.WriteFile(name, message); err != nil {
				return 0, err
			}
		}
	}
	return waiting, nil
}

// ping requests Ping. A failure must not hold up the next check, and the service reports it anyway.
func ping(c *wake.Context) {
	if Ping == "" {
		return
	}

	res, err := c.HTTP(wake.Request{URL: Ping})
	if err != nil {
		c.Log("no ping:", err)
	} else if res.Status/100 != 2 {
		c.Log("no ping: status", res.Status)
	}
}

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

// sendMail sends a message by SMTP.
func sendMail(c *wake.Context, e wake.Event, text string) error {
	if Server == "" || To == "" {
		return wake.Permanent(errors.New("mail needs the parameters Server and To"))
	}

	server := wakemail.Server{Address: Server, TLS: TLS, User: User, Secret: Password}
	err := server.Send(c, wakemail.Mail{From: From, To: To, Subject: subjectOf(text), Date: e.Time, Text: text})
	if errors.Is(err, wakemail.ErrPartial) { // a message that stays would be sent to the others again
		c.Log(err)
		return nil
	}
	return err
}
