// Reports what needs a person, by mail or to a webhook, when it begins and when it ends.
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
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"mime"
	"mime/quotedprintable"
	"net/mail"
	"net/textproto"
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
	// How to post them: as text, or as JSON with the key "text". Slack always gets JSON.
	//
	//wake:param oneof=text,json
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
	// How long a problem must be gone to have ended. It doubles whenever the problem returns.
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
}

// incidents are by the problem's ID.
type incidents map[string]*incident

const day = 24 * time.Hour

// update takes the present problems, and returns a paragraph for each that has begun or ended.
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

	in.What = p.What
	return true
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
		body += fmt.Sprintf("\n\n%d more have begun or ended; see `wakefs status --check`.", len(news)-maxNews)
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
	body, kind := []byte(text), "text/plain; charset=utf-8"
	if Format == "json" || strings.HasPrefix(Webhook, "https://hooks.slack.com/") {
		// Slack takes <…> for a link or a mention.
		text = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(text)
		body, _ = json.Marshal(map[string]string{"text": text}) // a string cannot fail
		kind = "application/json"
	}

	res, err := c.HTTP(wake.Request{Method: "POST", URL: Webhook, Body: body, Header: map[string]string{
		"Content-Type": kind, "Idempotency-Key": c.Key(),
	}})
	if err == nil && res.Status/100 != 2 {
		return fmt.Errorf("the webhook responds with status %d; check the parameters Webhook and Format", res.Status)
	}
	return err
}

// sendMail sends a message by SMTP. It waits for a server that is busy or greylists, for a day.
func sendMail(c *wake.Context, e wake.Event, text string) error {
	if Server == "" || To == "" {
		return wake.Permanent(errors.New("mail needs the parameters Server and To"))
	}
	to, err := mail.ParseAddressList(To)
	if err != nil {
		return wake.Permanent(fmt.Errorf("the parameter To: %w", err))
	}
	from := to[0]
	if From != "" {
		if from, err = mail.ParseAddress(From); err != nil {
			return wake.Permanent(fmt.Errorf("the parameter From: %w", err))
		}
	}

	err = submit(c, from, to, format(from, to, c.Key(), e.Time, text))
	var reply *textproto.Error
	if errors.As(err, &reply) && reply.Code/100 == 4 && c.Now().Sub(e.Time) < day {
		return wake.RetryAfter(time.Minute, err)
	}
	return err
}

// format returns a mail. Its subject is encoded where necessary, so that no text can add a header.
func format(from *mail.Address, to []*mail.Address, key string, at time.Time, text string) string {
	var recipients []string
	for _, recipient := range to {
		recipients = append(recipients, recipient.String())
	}
	subject, _, _ := strings.Cut(text, "\n")
	if letters := []rune(subject); len(letters) > 160 {
		subject = string(letters[:160]) + "..."
	}

	var message strings.Builder
	for _, line := range []string{
		"From: " + from.String(),
		"To: " + strings.Join(recipients, ",\r\n "),
		"Subject: " + strings.ReplaceAll(mime.QEncoding.Encode("utf-8", subject), "?= =?", "?=\r\n =?"),
		"Date: " + at.Format(time.RFC1123Z),
		"Message-ID: <" + key + from.Address[strings.LastIndexByte(from.Address, '@'):] + ">",
		"Auto-Submitted: auto-generated",
		"MIME-Version: 1.0",
		"Content-Type: text/plain; charset=utf-8",
		"Content-Transfer-Encoding: quoted-printable",
		"",
	} {
		message.WriteString(line + "\r\n")
	}
	body := quotedprintable.NewWriter(&message)
	fmt.Fprint(body, text) // a Builder cannot fail
	body.Close()
	return message.String()
}

// submit hands a mail to the server.
func submit(c *wake.Context, from *mail.Address, to []*mail.Address, message string) error {
	conn, err := c.Dial(Server)
	if err != nil {
		return err
	}
	defer conn.Close()
	smtp, err := greet(conn)
	if err != nil {
		return err
	}
	if err := logIn(c, smtp); err != nil {
		return err
	}

	bare := func(a *mail.Address) string { return (&mail.Address{Address: a.Address}).String() }
	if err := ask(smtp, 250, "MAIL FROM:"+bare(from)); err != nil {
		return fmt.Errorf("the sender %s: %w", from.Address, err)
	}
	for _, recipient := range to {
		if err := ask(smtp, 25, "RCPT TO:"+bare(recipient)); err != nil {
			return fmt.Errorf("the recipient %s: %w", recipient.Address, err)
		}
	}
	if err := ask(smtp, 354, "DATA"); err != nil {
		return err
	}

	// A line that starts with a dot gets another, and a dot alone ends the mail.
	message = strings.ReplaceAll(strings.TrimSuffix(message, "\r\n"), "\r\n.", "\r\n..")
	if err := ask(smtp, 250, message+"\r\n."); err != nil {
		return err
	}
	_ = ask(smtp, 221, "QUIT") // the mail is accepted, so a failure must not repeat it
	return nil
}

// ask sends a command, and returns an error unless the code of the reply starts with want.
func ask(smtp *textproto.Conn, want int, command string) error {
	if err := smtp.PrintfLine("%s", command); err != nil {
		return err
	}
	_, _, err := smtp.ReadResponse(want)
	return err
}

// greet greets the server, and starts TLS as the parameter says.
func greet(conn *wake.Conn) (*textproto.Conn, error) {
	if TLS == "implicit" {
		if err := conn.StartTLS(); err != nil {
			return nil, err
		}
	}
	smtp := textproto.NewConn(conn)
	if _, _, err := smtp.ReadResponse(220); err != nil {
		return nil, fmt.Errorf("the greeting of %s: %w", Server, err)
	}

	if TLS == "starttls" {
		if err := ask(smtp, 250, "EHLO localhost"); err != nil {
			return nil, err
		}
		if err := ask(smtp, 220, "STARTTLS"); err != nil {
			return nil, fmt.Errorf("%s does not start TLS; for a local relay, set TLS=none: %v", Server, err)
		}
		if err := conn.StartTLS(); err != nil {
			return nil, err
		}
		smtp = textproto.NewConn(conn) // what the old one has buffered was not encrypted
	}
	return smtp, ask(smtp, 250, "EHLO localhost")
}

func logIn(c *wake.Context, smtp *textproto.Conn) error {
	if User == "" {
		return nil
	}
	if TLS == "none" || Password == "" {
		return wake.Permanent(errors.New("a login needs TLS, and the name of a secret in the parameter Password"))
	}
	password, err := c.Secret(Password)
	if err != nil {
		return err
	}

	err = ask(smtp, 235, "AUTH PLAIN "+base64.StdEncoding.EncodeToString([]byte("\x00"+User+"\x00"+password)))
	var reply *textproto.Error
	if errors.As(err, &reply) { // its text may repeat the command, and base64 is not redacted
		return fmt.Errorf("%s refuses the login of %s, with code %d", Server, User, reply.Code)
	}
	return err
}
