package wakerclone

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// BadSetting returns the error for a parameter that a person must correct. If a step returns it,
// [Server.Run] reports it, and the event waits.
func (r *Remote) BadSetting(text string) error {
	return &serverError{causeOther, fmt.Sprintf("%s (see `wakefs function set %s`)", text, r.c.Trigger())}
}

// CheckSettings returns a BadSetting if a field of the Server can have no effect. It does not
// log in.
func (r *Remote) CheckSettings() error {
	s := r.server
	var idle string
	switch {
	case s.HostKey != "" && s.Kind != "sftp":
		idle = "HostKey"
	case s.NoTLS && s.Kind != "webdav" && s.Kind != "s3":
		idle = "TLS=false"
	case s.User != "" && s.Kind == "folder":
		idle = "User"
	case s.Options != "" && s.Kind == "folder":
		idle = "Options"
	default:
		return r.checkOptions()
	}
	return r.BadSetting(fmt.Sprintf("%s has no effect with Kind=%s; remove it", idle, s.Kind))
}

var documentedOption = regexp.MustCompile(`(?m)^- Config: +(\w+)`)

// knownOptions asks rclone for its options for the kind of server.
func (s Server) knownOptions(c *wake.Context) (map[string]bool, error) {
	cmd := c.Command("rclone", "help", "backend", s.Kind)
	cmd.Env = environment
	help, err := cmd.Output()

	known := map[string]bool{}
	for _, match := range documentedOption.FindAllSubmatch(help, -1) {
		known[string(match[1])] = true
	}
	return known, err
}

// requireHostKeyCheck fails if rclone would ignore the host keys, as it did before version 1.54.
func (s Server) requireHostKeyCheck(c *wake.Context) error {
	known, err := s.knownOptions(c)
	if err == nil && !known["known_hosts_file"] {
		err = errors.New("this node's rclone is too old to check host keys, and would log in to any server; " +
			"install rclone 1.60 or later from https://rclone.org/downloads")
	}
	return err
}

// checkOptions compares the options with those that rclone knows, since it ignores any other.
func (r *Remote) checkOptions() error {
	s := r.server
	if s.Options == "" {
		return nil
	}

	known, err := s.knownOptions(r.c)
	if err != nil {
		return err
	}

	for option := range strings.FieldsSeq(s.Options) {
		name, _, _ := strings.Cut(option, "=")
		if !known[strings.ToLower(strings.ReplaceAll(name, "-", "_"))] {
			return r.BadSetting(fmt.Sprintf("%q in Options has no effect; remove it, or use a name "+
				"that `rclone help backend %s` shows after Config", name, s.Kind))
		}
	}
	return nil
}
