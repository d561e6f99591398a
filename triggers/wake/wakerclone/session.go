package wakerclone

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// WithOneLogin calls do, in which Lookup and Move share one login at an SFTP server, until a
// command fails. do must run no program. The function also needs these directives:
//
//	//wake:allow run sh
//	//wake:allow loopback
func (r *Remote) WithOneLogin(do func() error) error {
	if r.server.Kind == "sftp" {
		r.session = &session{requests: make(chan request), replies: make(chan error, 1)}
		defer r.endSession()
	}
	return do()
}

// relay starts rclone's remote control, which only the sandbox can reach, and passes it each line
// of the input: a method, its parameters and the names of files, with tabs between them. The reply
// is one line, after rclone's messages.
const relay = `
rclone rcd --rc-no-auth & server=$!
until rclone rc rc/noop >/dev/null 2>&1; do kill -0 $server || exit; done
while IFS='	' read -r method parameters names; do
	[ -n "$method" ] || continue
	printf '%s\n' "$names" | tr '\t' '\n' >/tmp/names
	rclone rc "$method" --json "$parameters" >/tmp/reply 2>/dev/null || exit
	printf 'reply %s\n' "$(tr -d '\n' </tmp/reply)"
done
kill -9 $server; wait`

// A session is a run of relay, which ends at the first request that fails.
type session struct {
	requests chan request // closed to end it
	replies  chan error   // nil for each reply, and then the result of relay
	started  bool

	// Only the goroutine that runs relay uses these.
	res           *output // of the request that is under way, or nil
	input, output []byte  // not yet passed on
}

type request struct {
	line string
	res  *output
}

// requestFor translates a command for some files, or returns "".
func (r *Remote) requestFor(names, args []string) string {
	config := map[string]bool{"NoTraverse": true}
	parameters := map[string]any{"_config": config, "_filter": map[string][]string{"FilesFromRaw": {"/tmp/names"}}}
	var method string
	var ends []string
	for _, arg := range args {
		if folder, ok := strings.CutPrefix(arg, remoteName+":"); ok && args[0] == "lsjson" {
			arg = fromTop("from", folder)
		}
		if strings.HasPrefix(arg, combine) {
			ends = append(ends, arg)
		}
		if option := moveOptions[arg]; option != "" {
			config[option] = true
		}
	}

	switch {
	case len(names) == 0 || !slices.Contains(args, "--no-traverse"):
		return ""
	case args[0] == "lsjson" && len(ends) == 1:
		method = "operations/list"
		parameters["fs"], parameters["remote"] = ends[0], ""
		parameters["opt"] = map[string]bool{"recurse": true, "filesOnly": true, "noMimeType": true}
	case args[0] == "move" && len(ends) == 2:
		method = "sync/move"
		parameters["srcFs"], parameters["dstFs"] = ends[0], ends[1]
	default:
		return ""
	}
	text, _ := json.Marshal(parameters) // these types cannot fail
	return strings.Join(append([]string{method, string(text)}, names...), "\t") + "\n"
}

// moveOptions has the remote control's names for the flags of a move.
var moveOptions = map[string]string{
	"--ignore-existing": "IgnoreExisting", "--no-check-dest": "NoCheckDest", "--ignore-times": "IgnoreTimes",
	"--check-first": "CheckFirst", "--server-side-across-configs": "ServerSideAcrossConfigs",
}

// ask runs a request in the session. Its error is like that of a run of rclone.
func (r *Remote) ask(line string, res *output) (err error) {
	s := r.session
	if !s.started {
		s.started = true
		cmd := r.c.Command("sh", "-c", relay)
		cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = r.env, s, s, s
		go func() { s.replies <- cmp.Or(cmd.Run(), errors.New("rclone's remote control has ended")) }()
	}

	select {
	case s.requests <- request{line, res}:
		err = <-s.replies
	case err = <-s.replies:
	}
	if err != nil {
		r.session = nil
	}
	return err
}

func (r *Remote) endSession() {
	if s := r.session; s != nil && s.started {
		close(s.requests)
		<-s.replies // each request has had its own result
	}
	r.session = nil
}

// Read returns the requests. A function gets no output while it waits for its program's input, so
// Read returns an empty line after a pause, which grows while rclone is silent.
func (s *session) Read(p []byte) (int, error) {
	if len(s.input) == 0 {
		pause := 10 * time.Millisecond
		if s.res != nil {
			if _, err := s.res.writeStderr(nil); err != nil {
				return 0, err
			}
			pause = min(pause+s.res.now().Sub(s.res.advanced)/10, time.Second)
		}

		select {
		case next, ok := <-s.requests:
			if !ok {
				return 0, io.EOF
			}
			s.input, s.res = []byte(next.line), next.res
		case <-time.After(pause):
			s.input = []byte("\n")
		}
	}
	n := copy(p, s.input)
	s.input = s.input[n:]
	return n, nil
}

// Write gives the output to the request that is under way, in the form that a command has.
func (s *session) Write(p []byte) (int, error) {
	s.output = append(s.output, p...)
	for {
		line, rest, ok := bytes.Cut(s.output, []byte("\n"))
		if !ok {
			return len(p), nil
		}
		s.output = rest

		text, isReply := bytes.CutPrefix(line, []byte("reply "))
		switch {
		case s.res == nil:
		case isReply:
			var reply struct{ List []json.RawMessage }
			if err := json.Unmarshal(text, &reply); err != nil {
				return 0, fmt.Errorf("rclone's reply: %w", err)
			}
			for _, file := range reply.List {
				s.res.out = fmt.Appendf(s.res.out, "%s\n", file)
			}
			s.res = nil
			s.replies <- nil
		default:
			s.res.addLine(line)
			if bytes.Contains(line, []byte(`"Checks finished`)) || bytes.Contains(line, []byte(`"Moved`)) {
				s.res.counters.Checks++ // the remote control prints no counters
				s.res.toBegin = 0
			}
		}
	}
}
