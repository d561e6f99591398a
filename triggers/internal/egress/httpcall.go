package egress

import (
	"fmt"
	"time"
)

// HTTPCall is what is kept of a request that a function has made.
type HTTPCall struct {
	Method   string        `json:"method"`
	URL      string        `json:"url"`              // without the query
	Status   int           `json:"status,omitempty"` // of the response; 0: there was none
	Sent     int           `json:"sent"`             // bytes of the body
	Received int           `json:"received"`         // bytes of the body
	Took     time.Duration `json:"took_ns"`
	Hops     int           `json:"hops,omitempty"` // redirects that were followed
	Held     bool          `json:"held,omitempty"` // a dry run: it was not sent
	Error    string        `json:"error,omitempty"`
}

func (c *HTTPCall) String() string {
	s := fmt.Sprintf("http: %s %s: ", c.Method, c.URL)
	switch {
	case c.Error != "":
		return s + c.Error
	case c.Held:
		return s + fmt.Sprintf("not sent (%d bytes)", c.Sent)
	}
	s += fmt.Sprintf("%d in %s, sent %d bytes, received %d", c.Status, c.Took.Round(10*time.Microsecond), c.Sent, c.Received)
	if c.Hops > 0 {
		s += fmt.Sprintf(", %d redirects", c.Hops)
	}
	return s
}
