package alert

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakemail"
)

// sendMail sends a message by SMTP.
func sendMail(c *wake.Context, e wake.Event, text string) error {
	if Server == "" || To == "" {
		return wake.Permanent(errors.New("mail needs the parameters Server and To"))
	}

	server := wakemail.Server{Address: Server, TLS: TLS, User: User, Secret: Password}
	err := server.Send(c, wakemail.Mail{From: From, To: To, Subject: subjectOf(text), Date: e.Time, Text: text})
	if errors.Is(err, wakemail.ErrPartial) { // a message that stays would be sent to the others again
		c.Log(err)
		return nil
	}
	return err
}
