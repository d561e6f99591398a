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
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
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
