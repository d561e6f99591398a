// Publishes a JSON message to an MQTT broker for each file that arrives, with QoS 1.
//
// A call may run twice, and then publishes the message again. Both have the same "id", by which a
// subscriber can drop the second. File names need not be valid UTF-8, so the "uri" field has the
// exact path, percent-encoded. While the broker is unavailable, the events wait, for up to a day.
//
//	wakefs function allow mqtt
//	wakefs secret add mqtt-password
//
//wake:on ready ${In}/**
//wake:allow read ${In}
//wake:allow tcp ${Server}
//wake:secret ${Password}
package mqtt

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Where the files arrive.
//
//wake:param folder
var In = "/announce"

// The broker, as HOST:PORT.
//
//wake:param host
var Server string

// Whether the broker speaks TLS, as on port 8883.
//
//wake:param
var TLS = true

// The topic of the messages.
//
//wake:param
var Topic = "wakefs/files"

// The user to log in as. If it is empty, the function does not log in.
//
//wake:param
var User = ""

// The secret that holds the user's password.
//
//wake:param secret
var Password = "mqtt-password"

// The first bytes of the packets of MQTT 3.1.1, and the flags of CONNECT.
const (
	connect, connectAck = 0x10, 0x20
	publish, publishAck = 0x32, 0x40 // with QoS 1
	disconnect          = 0xe0

	cleanSession, withLogin = 0x02, 0xc0
)

// unavailable is the code with which a broker refuses a connection for the present.
const unavailable = 3

// Handle publishes one message.
func Handle(c *wake.Context, e wake.Event) error {
	if Topic == "" || strings.ContainsAny(Topic, "+#") {
		return fmt.Errorf("the topic %q must not be empty, or contain + or #", Topic)
	}
	message, err := json.Marshal(map[string]any{
		"id": c.Key(), "path": e.Path, "uri": (&url.URL{Path: e.Path}).String(), "size": e.Size,
		"time": e.Time.UTC().Format(time.RFC3339),
	})
	if err != nil {
		return err
	}
	hello, err := connectBody(c)
	if err != nil {
		return err
	}
	conn, err := c.Dial(Server)
	if err != nil {
		return err
	}
	defer conn.Close()
	if TLS {
		if err := conn.StartTLS(); err != nil {
			return err
		}
	}
	code, err := exchange(conn, connect, hello, connectAck)
	if err != nil {
		return err
	}
	if code == unavailable && c.Now().Sub(e.Time) < 24*time.Hour {
		return wake.RetryAfter(time.Minute, fmt.Errorf("%s reports that it is unavailable", Server))
	}
	if code != 0 {
		return fmt.Errorf("%s refuses the connection, with code %d (4 and 5 mean a wrong login)", Server, code)
	}
	body := append(appendString(nil, Topic), 0, 1) // the packet's number
	if _, err := exchange(conn, publish, append(body, message...), publishAck); err != nil {
		return err
	}
	// The message is accepted, so a failure must not repeat it.
	_, _ = conn.Write([]byte{disconnect, 0})
	return nil
}

// connectBody returns the body of the CONNECT packet.
func connectBody(c *wake.Context) ([]byte, error) {
	// A broker drops a client whose name another takes. It need not accept more than 23 characters.
	flags, fields := byte(cleanSession), appendString(nil, "wakefs"+c.Key()[:17])
	if User != "" {
		password, err := c.Secret(Password)
		if err != nil {
			return nil, err
		}
		flags, fields = flags|withLogin, appendString(appendString(fields, User), password)
	}
	const level, keepAlive = 4, 60 // version 3.1.1; seconds
	return append(append(appendString(nil, "MQTT"), level, flags, 0, keepAlive), fields...), nil
}

func appendString(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
}

// exchange sends a packet, and returns the last byte of its acknowledgement.
func exchange(conn *wake.Conn, kind byte, body []byte, want byte) (byte, error) {
	packet := append(binary.AppendUvarint([]byte{kind}, uint64(len(body))), body...)
	if _, err := conn.Write(packet); err != nil {
		return 0, err
	}
	reply := make([]byte, 4)
	if _, err := io.ReadFull(conn, reply); err != nil {
		return 0, fmt.Errorf("%s has not acknowledged: %w", Server, err)
	}
	if reply[0] != want || reply[1] != 2 {
		return 0, fmt.Errorf("%s replies with % x, which is no acknowledgement of MQTT; check the port and TLS", Server, reply)
	}
	return reply[3], nil
}
