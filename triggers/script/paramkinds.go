package script

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs/bytesize"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Kinds lists the values of Param.Kind.
var Kinds = []string{"folder", "url", "host", "duration", "size", "schedule", "secret", "encoding", "oneof"}

// maxValue limits the length of a parameter's value, in bytes.
const maxValue = 4096

// setKind parses the arguments of //wake:param.
func setKind(p *funcapi.Param, args []string) error {
	if len(args) == 0 {
		return nil
	}
	kind, choices, _ := strings.Cut(args[0], "=")
	if len(args) > 1 || !slices.Contains(Kinds, kind) || (kind == "oneof") != (choices != "") {
		return fmt.Errorf("usage: %s [%s=A,B…]", paramDirective, strings.Join(Kinds, "|"))
	}
	if p.Type != "string" {
		return fmt.Errorf("a parameter of the kind %s must be a string, but %s is of type %s", kind, p.Name, p.Type)
	}
	p.Kind = kind
	if choices != "" {
		p.OneOf = strings.Split(choices, ",")
	}
	return nil
}

// CheckValue returns a value in its canonical form, or why the parameter cannot have it.
func CheckValue(p *funcapi.Param, value string) (string, error) {
	switch {
	case len(value) > maxValue:
		return "", fmt.Errorf("the value is longer than %d bytes; put the text into a file", maxValue)
	case !utf8.ValidString(value):
		return "", fmt.Errorf("%q is not UTF-8", value)
	}
	switch p.Type {
	case "int":
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return "", fmt.Errorf("%q is not a whole number", value)
		}
		return strconv.FormatInt(n, 10), nil
	case "float64":
		f, err := strconv.ParseFloat(value, 64)
		if err != nil || math.IsInf(f, 0) || math.IsNaN(f) {
			return "", fmt.Errorf("%q is not a number", value)
		}
		text := strconv.FormatFloat(f, 'g', -1, 64)
		if !strings.ContainsAny(text, ".e") {
			text += ".0" // as a literal, it must not be an int
		}
		return text, nil
	case "bool":
		b, err := strconv.ParseBool(value)
		if err != nil {
			return "", fmt.Errorf("%q is neither true nor false", value)
		}
		return strconv.FormatBool(b), nil
	}
	if p.Kind == "secret" && value == "" && !p.Required {
		return "", nil // no secret, in place of the default
	}
	if p.Kind == "folder" {
		return checkFolder(value)
	}
	if value == "" && p.Default == "" && !p.Required {
		return "", nil // an optional parameter that is not used
	}
	if p.Kind == "size" {
		return checkSize(value)
	}
	return value, checkKind(p, value)
}

// plainSize matches the form in which a function gets a size, which also fits into a directive.
var plainSize = regexp.MustCompile(`^\d+([KMGT]iB|[kKMGT]?B)?$`)

// checkSize returns a size as a whole number, with or without a unit.
func checkSize(value string) (string, error) {
	bytes, err := bytesize.Parse(value)
	if err != nil || plainSize.MatchString(value) {
		return value, err
	}
	return strconv.FormatInt(bytes, 10), nil
}

func checkKind(p *funcapi.Param, value string) (err error) {
	switch p.Kind {
	case "url":
		_, err = ParseURL(value)
		if err == nil && strings.Contains(value, "://*") {
			err = errors.New("the URL must name one host, without *")
		}
	case "host":
		err = checkHost(value)
	case "duration":
		if d, bad := time.ParseDuration(value); bad != nil || d < 0 {
			err = fmt.Errorf("%q is not a duration such as 500ms, 2s or 48h", value)
		}
	case "schedule":
		if _, bad := ParseSchedule(spellOutInterval(value)); bad != nil {
			err = fmt.Errorf("%q is not a valid schedule: %w", value, bad)
		}
	case "secret":
		if CheckSecretName(value) != nil { // the error does not show it, in case it is the secret
			err = errors.New("give the name of a secret, not its value: up to 64 letters, digits, _, - and ., " +
				"starting with a letter")
		}
	case "encoding":
		permanent := wake.NewContext(nil, wake.Invocation{}).SetEncoding(value)
		err = errors.Unwrap(permanent)
	case "oneof":
		if !slices.Contains(p.OneOf, value) {
			err = fmt.Errorf("%q is none of %s", value, strings.Join(p.OneOf, ", "))
		}
	}
	return err
}

// checkFolder returns the path of a folder without a slash at its end.
func checkFolder(value string) (string, error) {
	folder := path.Clean(value)
	switch {
	case !strings.HasPrefix(value, "/"):
		return "", fmt.Errorf("%q does not start with /, the root of the file system", value)
	case strings.ContainsFunc(value, unicode.IsControl):
		return "", fmt.Errorf("%q has a control character", value)
	case slices.Contains(strings.Split(value, "/"), ".."):
		return "", fmt.Errorf("%q has .. in it; write %q", value, folder)
	case strings.HasSuffix(folder, "/*") || strings.HasSuffix(folder, "/**"):
		return "", fmt.Errorf("%q is a glob; name the folder, as in %q", value, path.Dir(folder))
	}
	return folder, nil
}

// checkHost accepts HOST:PORT for one host.
func checkHost(value string) error {
	host, port, splitErr := net.SplitHostPort(value)
	number, portErr := strconv.ParseUint(port, 10, 16)
	addr, addrErr := netip.ParseAddr(host)
	isAddress := addrErr == nil && addr.Zone() == ""
	isName := hostName.MatchString(strings.ToLower(host)) && !strings.HasPrefix(host, "*")
	if splitErr != nil || portErr != nil || number == 0 || !isAddress && !isName {
		return fmt.Errorf("%q is not a host with its port, such as db.example.com:5432", value)
	}
	return nil
}

// placeholderOf returns a valid value that stands in for a missing one.
func placeholderOf(p *funcapi.Param) string {
	switch {
	case p.Type == "bool":
		return "false"
	case p.Type != "string":
		return "1"
	}
	name := strings.ToLower(strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII || r == '_' {
			return 'x'
		}
		return r
	}, p.Name))
	switch p.Kind {
	case "folder":
		return "/" + name
	case "url":
		return "https://" + name + ".invalid/"
	case "host":
		return name + ".invalid:1"
	case "duration":
		return "1s"
	case "size":
		return "64MiB"
	case "schedule":
		return "@daily"
	case "encoding":
		return "utf-8"
	case "oneof":
		return p.OneOf[0]
	}
	return name
}
