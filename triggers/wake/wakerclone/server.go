package wakerclone

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A Server says where files are, and how to log in.
type Server struct {
	Kind    string // smb, sftp, webdav, s3, or folder
	Address string // HOST:PORT; for a folder, its path on the node, which needs //wake:allow path
	User    string // or the ID of an S3 key

	// Secret names the secret with the password, the S3 key, or SFTP's private key. A password that
	// is too short for a secret is stored as USER:PASSWORD. For a server that wants both, the
	// password is a line after the key.
	Secret string
	// HostKey has the keys of an SFTP server, as ssh-keyscan prints them.
	HostKey string
	// NoTLS makes WebDAV and S3 use http instead of https.
	NoTLS bool
	// Timeout is how long the server may be silent, such as "1m". The default is five minutes.
	Timeout string
	// Options has further options of rclone for the kind, as name=value, separated by spaces.
	Options string

	// State is a folder of the function's own. Run makes it private, and notes problems in it.
	State string
}

// verbatim is rclone's internal encoding of names. A backend that has it changes no name.
const verbatim = "Slash,Ctl,Del,Dot"

// environment has the settings for all kinds. rclone makes one attempt, a file at a time, since the
// node repeats the call, and each further login could count towards a lockout.
var environment = []string{
	"RCLONE_CONFIG=/dev/null", "RCLONE_RETRIES=1", "RCLONE_LOW_LEVEL_RETRIES=1",
	"RCLONE_CHECKERS=1", "RCLONE_TRANSFERS=1", "RCLONE_MULTI_THREAD_STREAMS=0",
	"RCLONE_INPLACE=true", // since 1.63, an upload would otherwise need a rename
	"RCLONE_USE_JSON_LOG=true", "RCLONE_LOG_LEVEL=INFO",
	"RCLONE_LOCAL_ENCODING=" + verbatim, "RCLONE_LOCAL_NO_PREALLOCATE=true",
	"RCLONE_USE_SERVER_MODTIME=true", "AWS_EC2_METADATA_DISABLED=true",
}

// The server has two names for rclone, which refuses to move files out of a folder into its parent
// within one.
const (
	remoteName = "server"
	secondName = "again"
)

// environ returns the variables that tell rclone of the server.
func (s Server) environ(c *wake.Context) ([]string, error) {
	options, err := s.options(c)
	if err != nil {
		return nil, err
	}
	for _, option := range strings.Fields(s.Options) {
		name, value, ok := strings.Cut(option, "=")
		if !ok {
			return nil, fmt.Errorf("write the option %q as name=value", option)
		}
		options[strings.ReplaceAll(name, "-", "_")] = value
	}

	env := append([]string(nil), environment...)
	if s.Timeout != "" {
		env = append(env, "RCLONE_TIMEOUT="+s.Timeout, "RCLONE_CONTIMEOUT="+s.Timeout)
	}
	for name, value := range options {
		for _, remote := range []string{remoteName, secondName} {
			env = append(env, strings.ToUpper("RCLONE_CONFIG_"+remote+"_"+name)+"="+value)
		}
	}
	return env, nil
}

func (s Server) options(c *wake.Context) (map[string]string, error) {
	if s.Kind == "folder" {
		if !strings.HasPrefix(s.Address, "/") {
			return nil, errors.New("set Folder to the whole path of a folder of the node")
		}
		return map[string]string{"type": "alias", "remote": s.Address}, nil
	}

	host, port, err := net.SplitHostPort(s.Address)
	if err != nil || s.User == "" {
		return nil, errors.New("set Server, as HOST:PORT, and User")
	}
	password, err := s.password(c)
	if err != nil {
		return nil, err
	}
	url := "https://" + s.Address
	if s.NoTLS {
		url = "http://" + s.Address
	}

	options := map[string]string{"type": s.Kind, "user": s.User, "encoding": verbatim}
	switch s.Kind {
	case "s3":
		options["provider"] = "Other"
		options["endpoint"] = url
		options["access_key_id"] = s.User
		options["secret_access_key"] = password
		options["no_check_bucket"] = "true"
		return options, nil
	case "webdav":
		options["url"] = url
	case "smb":
		options["host"] = host
		options["port"] = port
		if domain, user, ok := strings.Cut(s.User, `\`); ok {
			options["domain"] = domain
			options["user"] = user
		}
	case "sftp":
		options["host"] = host
		options["port"] = port
		// Many servers allow no commands, and no change of a file's times.
		options["shell_type"] = "none"
		options["disable_hashcheck"] = "true"
		options["set_modtime"] = "false"
		if err := s.requireHostKeyCheck(c); err != nil {
			return nil, err
		}
		if options["known_hosts_file"], err = s.writeHostKeys(c); err != nil {
			return nil, err
		}
		if hostKey.MatchString(password) {
			return nil, fmt.Errorf("the secret %s is a public key; store the private one, the file without .pub", s.Secret)
		}

		var key string
		key, password = splitKey(password)
		if key != "" {
			options["key_pem"] = strings.NewReplacer("\r", "", "\n", `\n`).Replace(key + "\n")
		}
		if password == "" {
			return options, nil
		}
	default:
		return nil, fmt.Errorf("%q is no kind of server; use smb, sftp, webdav, s3 or folder", s.Kind)
	}

	options["pass"], err = obscure(c, password)
	return options, err
}

func (s Server) password(c *wake.Context) (string, error) {
	secret, err := c.Secret(s.Secret)
	return strings.TrimPrefix(secret, s.User+":"), err
}

var privateKey = regexp.MustCompile(`(?s)-----BEGIN .*PRIVATE KEY-----`)

// splitKey returns the parts of an SFTP secret. Either may be empty.
func splitKey(secret string) (key, password string) {
	key = privateKey.FindString(secret)
	if key == "" {
		return "", secret
	}
	_, rest, _ := strings.Cut(secret, key)
	return key, strings.Trim(rest, "\r\n")
}

// obscure returns a password in the form that rclone takes.
func obscure(c *wake.Context, password string) (string, error) {
	cmd := c.Command("rclone", "obscure", "-")
	cmd.Env = environment
	cmd.Stdin = strings.NewReader(password)
	out, err := cmd.Output()
	return strings.TrimSpace(string(out)), err
}

var hostKey = regexp.MustCompile(`(ssh|ecdsa)-[a-z0-9-]+ AAAA[A-Za-z0-9+/=]+`)

// writeHostKeys returns the path of a known_hosts file. Without one, rclone trusts any server.
func (s Server) writeHostKeys(c *wake.Context) (string, error) {
	keys := hostKey.FindAllString(s.HostKey, -1)
	if len(keys) == 0 {
		return "", errors.New("HostKey has no key; " + s.hostKeyAdvice(c))
	}

	host, port, _ := net.SplitHostPort(s.Address) // options has checked it
	var text []byte
	for _, key := range keys {
		text = fmt.Appendf(text, "[%s]:%s %s\n", host, port, key)
	}
	name := c.TempDir() + "/known_hosts"
	return name, c.WriteFile(name, text)
}

func (s Server) hostKeyAdvice(c *wake.Context) string {
	host, port, _ := net.SplitHostPort(s.Address)
	scan := "ssh-keyscan -p " + port + " " + host
	return fmt.Sprintf("have the server's owner confirm the fingerprints of `%s | ssh-keygen -lf -`, "+
		"and then run `wakefs function set %s HostKey=\"$(%[1]s)\"`", scan, c.Trigger())
}
