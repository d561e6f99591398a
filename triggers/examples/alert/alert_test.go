package alert

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"net/mail"
	"net/textproto"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

var (
	disk = wake.Problem{ID: "disk-failed/n/1", Kind: "disk-failed", Node: "n", What: "disk 1 has failed", Advice: "swap it"}
	node = wake.Problem{ID: "node-unreachable/n", Kind: "node-unreachable", Node: "n", What: "n is down", Advice: "start it"}
)

// follow checks once a minute, and returns the first line of each piece of news with its minute.
func follow(known incidents, minutes int, problems func(minute int) []wake.Problem) (lines []string) {
	for minute := range minutes {
		for _, text := range known.update(problems(minute), waketest.Time.Add(time.Duration(minute)*time.Minute)) {
			first, _, _ := strings.Cut(text, "\n")
			lines = append(lines, fmt.Sprint(minute, " ", first))
		}
	}
	return lines
}

func TestBeginningsAndEnds(t *testing.T) {
	// A character is a minute, in which the disk has failed (d), its node is down (n), or all is well.
	for course, want := range map[string][]string{
		"d":         nil,
		"ddddd":     {"1 disk 1 has failed", "10 resolved: disk 1 has failed"},
		"d..d":      {"3 disk 1 has failed", "9 resolved: disk 1 has failed"},
		"dd....ddd": {"1 disk 1 has failed", "14 resolved: disk 1 has failed"},
		"d.......d": nil,
		"dd.......dd": {
			"1 disk 1 has failed", "7 resolved: disk 1 has failed", "10 disk 1 has failed", "21 resolved: disk 1 has failed",
		},
		"ddnnnnnnnnd": {"1 disk 1 has failed", "3 n is down", "15 resolved: n is down", "16 resolved: disk 1 has failed"},
	} {
		known := incidents{}
		got := follow(known, 25*60, func(minute int) []wake.Problem {
			if minute >= len(course) {
				return nil
			}
			return map[byte][]wake.Problem{'d': {disk}, 'n': {node}}[course[minute]]
		})
		if !slices.Equal(got, want) || len(known) > 0 {
			t.Errorf("%s: got %q, want %q; a day later it remembers %d", course, got, want, len(known))
		}
	}
}

func TestFlappingDisk(t *testing.T) {
	const week = 7 * 24 * 60
	for period := 2; period < 12*60; period += 1 + period/8 {
		got := follow(incidents{}, week, func(minute int) []wake.Problem {
			if minute%period < max(1, min(period/2, 3)) {
				return []wake.Problem{disk}
			}
			return nil
		})
		if len(got) == 0 || len(got) > 17 {
			t.Errorf("a disk that fails every %d minutes makes %d messages in a week", period, len(got))
		}
	}
}

// newWorld returns a cluster whose alerts go to a webhook, and the requests that it sends.
func newWorld(t *testing.T) (*waketest.World, *[]string) {
	Webhook, Ping, Format, To, Server = "https://ntfy.example.com/t", "https://ping.example.com/", "text", "", ""
	w, requests := waketest.New(t, nil), new([]string)
	w.Host.Serve = func(r wake.Request) (wake.Response, error) {
		*requests = append(*requests, r.URL+" "+string(r.Body))
		return wake.Response{Status: 200}, nil
	}
	return w, requests
}

func handle(t *testing.T, w *waketest.World, e wake.Event) {
	t.Helper()
	if err := Handle(w.Context, e); err != nil {
		t.Fatal(err)
	}
}

func TestNoPingWhileMessageWaits(t *testing.T) {
	w, requests := newWorld(t)
	for range 2 {
		handle(t, w, wake.Event{Type: wake.Every})
	}
	waiting, err := w.Glob(In + "/webhook/*")
	if err != nil || len(waiting) != 1 || len(*requests) > 0 {
		t.Fatalf("%q wait, and it has sent %q; %v", waiting, *requests, err)
	}

	handle(t, w, w.Arrive(waiting[0]))
	handle(t, w, wake.Event{Type: wake.Every})
	if got := *requests; len(got) != 2 || !strings.HasPrefix(got[0], Webhook+" wakefs: alerts are on\n") || got[1] != Ping+" " {
		t.Errorf("it has sent %q", got)
	}
}

func TestOldMessageArrivesAgain(t *testing.T) {
	w, _ := newWorld(t)
	handle(t, w, wake.Event{Type: wake.Every})
	name, old := In+"/webhook/old", waketest.Time.Add(-time.Hour)
	w.Write(name, "text")
	if err := w.Chtimes(name, old, old); err != nil {
		t.Fatal(err)
	}

	handle(t, w, wake.Event{Type: wake.Every})
	if info, err := w.Stat(name); err != nil || !info.ModTime().After(old) || w.Read(name) != "text" {
		t.Errorf("it was not written anew: %v", err)
	}
}

func TestServerWithoutTLSIsAFailure(t *testing.T) {
	Server, To, TLS = "smtp.example.com:25", "a@example.com", "starttls"
	w := waketest.New(t, map[string]string{In + "/mail/a": "text"})
	w.Host.Accept = func(p *waketest.Peer) {
		fmt.Fprint(p, "220 ready\r\n250 ok\r\n454 TLS not available\r\n")
		_, _ = io.Copy(io.Discard, p) // until the client hangs up
	}
	err := Handle(w.Context, w.Arrive(In+"/mail/a"))
	if err == nil || errors.As(err, new(*wake.RetryError)) || !strings.Contains(err.Error(), "TLS=none") {
		t.Errorf("got %#v", err)
	}
}

func TestNowhereToReport(t *testing.T) {
	w, _ := newWorld(t)
	Webhook = ""
	if err := Handle(w.Context, wake.Event{Type: wake.Every}); !errors.As(err, new(*wake.PermanentError)) {
		t.Errorf("got %v", err)
	}
}

func TestSlackGetsText(t *testing.T) {
	w, requests := newWorld(t)
	Webhook = "https://hooks.slack.com/services/x"
	w.Write(In+"/webhook/a", `<!channel> "x"`)
	handle(t, w, w.Arrive(In+"/webhook/a"))
	if want := Webhook + ` {"text":"\u0026lt;!channel\u0026gt; \"x\""}`; !slices.Equal(*requests, []string{want}) {
		t.Errorf("it has sent %s", *requests)
	}
}

func TestMailStaysText(t *testing.T) {
	Server, To, TLS, User = "smtp.example.com:25", "a@example.com", "none", ""
	subject := strings.Repeat("größer ", 15) + "\rBcc: c@example.com"
	w := waketest.New(t, map[string]string{In + "/mail/a": subject + "\n.\nQUIT\n"})
	var data []byte
	w.Host.Accept = func(p *waketest.Peer) {
		r := textproto.NewReader(bufio.NewReader(p))
		fmt.Fprint(p, "220 ready\r\n")
		for line, err := r.ReadLine(); err == nil; line, err = r.ReadLine() {
			if line == "DATA" {
				fmt.Fprint(p, "354 go on\r\n")
				data, _ = r.ReadDotBytes()
			}
			fmt.Fprint(p, "250 ok\r\n")
		}
	}
	handle(t, w, w.Arrive(In+"/mail/a"))

	m, err := mail.ReadMessage(strings.NewReader(string(data)))
	if err != nil {
		t.Fatal(err)
	}
	got, _ := new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
	body, _ := io.ReadAll(quotedprintable.NewReader(m.Body))
	if got != subject || m.Header.Get("Bcc") != "" || !strings.HasSuffix(string(body), "\n.\nQUIT\n") {
		t.Errorf("the mail is\n%s", data)
	}
}

func deadLetters(n int) []wake.Problem {
	return []wake.Problem{{ID: "function-fails/7", Kind: "function-fails", What: fmt.Sprint("function 7 has ", n)}}
}

func TestGrowthIsReportedAgain(t *testing.T) {
	// A digit is the number of dead letters in a minute. The last one stays.
	for course, want := range map[string]string{
		"1":          "1 function 7 has 1",
		"1123":       "1 function 7 has 1|6 update: function 7 has 3",
		"11222223":   "1 function 7 has 1|6 update: function 7 has 2|16 update: function 7 has 3",
		"9953":       "1 function 7 has 9",
		"9911111112": "1 function 7 has 9|9 update: function 7 has 2",
	} {
		got := follow(incidents{}, 3*24*60, func(minute int) []wake.Problem {
			return deadLetters(int(course[min(minute, len(course)-1)] - '0'))
		})
		if strings.Join(got, "|") != want {
			t.Errorf("%s: got %q, want %s", course, got, want)
		}
	}

	if got := follow(incidents{}, 7*24*60, deadLetters); len(got) < 7 || len(got) > 16 {
		t.Errorf("a dead letter each minute makes %d messages in a week", len(got))
	}
}

func TestFullQuotaIsReportedAgain(t *testing.T) {
	got := follow(incidents{}, 3*60, func(minute int) []wake.Problem {
		percent := []int{93, 91, 99}[minute/60]
		return []wake.Problem{{ID: "quota-low/a", Kind: "quota-low", What: fmt.Sprint(percent, " % of 1.0 GiB")}}
	})
	if want := []string{"1 93 % of 1.0 GiB", "120 update: 99 % of 1.0 GiB"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// posted returns the URL and the body of the request for a message.
func posted(t *testing.T, format, webhook, text string) (url, body string) {
	w, requests := newWorld(t)
	Format = format
	Webhook = webhook
	w.Write(In+"/webhook/a", text)
	handle(t, w, w.Arrive(In+"/webhook/a"))

	url, body, _ = strings.Cut((*requests)[0], " ")
	return url, body
}

func TestFormats(t *testing.T) {
	const discord, other = "https://discord.com/api/webhooks/1/key", "https://example.com/?key=1"
	const content = `{"allowed_mentions":{"parse":[]},"content":"a\n\nb"}`
	for _, c := range []struct{ format, webhook, url, body string }{
		{"text", discord, discord + "?wait=true", content},
		{"discord", other, "https://example.com/?wait=true&key=1", content},
		{"json", discord + "/slack", discord + "/slack", `{"text":"a\n\nb"}`},
		{"gotify", other, other, `{"message":"a\n\nb","priority":5,"title":"a"}`},
		{"teams", other, other, `{"attachments":[{"content":{"$schema":"http://adaptivecards.io/schemas/adaptive-card.json",` +
			`"body":[{"text":"a","type":"TextBlock","wrap":true},{"text":"b","type":"TextBlock","wrap":true}],` +
			`"type":"AdaptiveCard","version":"1.2"},` +
			`"contentType":"application/vnd.microsoft.card.adaptive","contentUrl":null}],"type":"message"}`},
	} {
		if url, body := posted(t, c.format, c.webhook, "a\n\nb"); url != c.url || body != c.body {
			t.Errorf("%s to %s: it has sent %s to %s", c.format, c.webhook, body, url)
		}
	}
}

func TestLongMessageIsClipped(t *testing.T) {
	for _, letter := range []string{"x", "ü", "€"} {
		long := strings.Repeat(letter, 5000)
		_, text := posted(t, "text", "https://example.com/", long)
		if len(text) >= 4096 || !utf8.ValidString(text) || !strings.Contains(text, "status --check") {
			t.Errorf("ntfy gets %q", text)
		}

		_, body := posted(t, "discord", "https://example.com/", long)
		var message struct{ Content string }
		if err := json.Unmarshal([]byte(body), &message); err != nil || utf8.RuneCountInString(message.Content) > 2000 {
			t.Errorf("Discord gets %s; %v", body, err)
		}
	}
}
