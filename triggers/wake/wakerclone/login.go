package wakerclone

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/wakefs/wakefs/triggers/wake"
)

// These files of the state identify a login that has failed.
const (
	refusedFile = "refused" // it is not tried again
	doubtedFile = "doubted" // it is tried once more
)

// isNoted reports whether one of those files names the current login.
func (s Server) isNoted(c *wake.Context, file string) (bool, error) {
	data, err := c.ReadFile(path.Join(s.State, file))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return string(data) == s.loginID(c), err
}

func (s Server) noteFailedLogin(c *wake.Context, failure *serverError) error {
	doubted, err := s.isNoted(c, doubtedFile)
	if err != nil {
		return err
	}

	file := refusedFile
	if failure.cause != causeRefusal && !doubted {
		file = doubtedFile
	}
	c.Log("the login has failed:", failure.text)
	return errors.Join(
		c.SetProblem(serverProblem, failure.text),
		c.WriteFile(path.Join(s.State, file), []byte(s.loginID(c))),
	)
}

func (s Server) forgetFailedLogins(c *wake.Context) error {
	return errors.Join(c.RemoveAll(path.Join(s.State, refusedFile)), c.RemoveAll(path.Join(s.State, doubtedFile)))
}

// hangsUpOnPassword tells an SFTP server that is down from one that ends the connection when it
// gets the password. It connects without host keys, so rclone stops just before the login.
func (r *Remote) hangsUpOnPassword() bool {
	secret, _ := r.server.password(r.c) // prepare has read it
	if _, password := splitKey(secret); r.reached || r.server.Kind != "sftp" || password == "" {
		return false
	}

	res, err := r.run("lsf", remoteName+",known_hosts_file='/dev/null':")
	return err == nil && res.mentions("knownhosts: key is unknown")
}

// loginID changes with the login. It has 16 bits, so it cannot confirm a guess at the password.
func (s Server) loginID(c *wake.Context) string {
	password, _ := s.password(c) // a missing secret fails the login
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", []string{s.Kind, s.Address, s.User, s.Options, password}))
	return fmt.Sprintf("%x\n", sum[:2])
}

func (s Server) refusal(c *wake.Context) string {
	return fmt.Sprintf("%s has refused the login of %s, which is not tried again, so that the account is not locked; "+
		"correct User, or the secret with `wakefs secret add %s`, or remove %s in wakefs to try it once more",
		s.Address, s.User, s.Secret, path.Join(s.State, refusedFile))
}
