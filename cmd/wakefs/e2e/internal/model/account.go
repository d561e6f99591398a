package model

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/url"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

// An account is a user's access key, in an S3 client, and a browser that has logged in.
type account struct {
	s3      *s3test.Client
	browser *http.Client
}

func (m *Model) addAccounts() error {
	m.accounts = map[*user]*account{}
	for _, u := range everyone {
		a, err := m.addAccount(u)
		if err != nil {
			return err
		}
		m.accounts[u] = a
	}
	return m.addPeople()
}

func (m *Model) addAccount(u *user) (*account, error) {
	out, err := m.wakefs("s3", "key", "add", u.name, "--user", u.ids(), "--all-buckets", "--bucket", "triggers", "--json")
	if err != nil {
		return nil, err
	}
	var key admin.NewS3Key
	err = json.Unmarshal([]byte(out), &key)
	if err != nil {
		return nil, err
	}
	browser := newBrowser()
	res, err := browser.PostForm("http://"+m.Console+"/login", url.Values{"key": {key.ID}, "secret": {key.Secret}})
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusSeeOther {
		return nil, fmt.Errorf("%s cannot log in to the console: %s", u.name, res.Status)
	}
	return &account{newS3Client(m.S3, key.ID, key.Secret), browser}, nil
}

// newTransport returns a transport that opens a connection for each request. A node closes an idle
// connection after a time, and a request that is sent at that moment is lost. DisableKeepAlives
// would also make the node close first, which can reset the response to a refused upload.
func newTransport() *http.Transport { return &http.Transport{MaxIdleConnsPerHost: -1} }

func newS3Client(addr, keyID, secret string) *s3test.Client {
	transport := newTransport()
	transport.DisableCompression = true
	c := s3test.New("http://"+addr, keyID, secret)
	c.HTTP = &http.Client{Transport: transport}
	return c
}

func newBrowser() *http.Client {
	jar, _ := cookiejar.New(nil) // it cannot fail without options
	return &http.Client{
		Transport:     newTransport(),
		Jar:           jar,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}
