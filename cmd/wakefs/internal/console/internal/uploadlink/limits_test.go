package uploadlink

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func TestUnfinishedBodiesShareTheLimit(t *testing.T) {
	s := New(Config{})
	link := &Link{UploadLink: admin.UploadLink{ID: "id", MaxBytes: 10}, s: s}
	var bodies []*meteredBody
	for _, c := range []struct {
		text string
		want error
	}{{"123456", nil}, {"123456", ErrBusy}, {"1234", nil}, {"1", ErrBusy}} {
		traffic, err := s.enter(link.ID)
		if err != nil {
			t.Fatal(err)
		}
		body := &meteredBody{r: strings.NewReader(c.text), link: link, traffic: traffic}
		bodies = append(bodies, body)
		if _, err := io.ReadAll(body); err != c.want {
			t.Errorf("body %d ends with %v, want %v", len(bodies), err, c.want)
		}
	}

	for _, body := range bodies {
		s.leave(link.ID, body.traffic)
	}
	if len(s.traffic) > 0 {
		t.Error("the link's traffic outlasts its uploads")
	}
}

func TestExpiredLinksMakeRoomOnlyIfNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all []*record
		for i := range maxOwnLinks {
			expires := time.Now().Add(time.Duration(1+i) * time.Hour)
			all = append(all, &record{UploadLink: admin.UploadLink{UID: 1, Expires: expires}})
		}
		if _, err := makeRoom(all, 1); err == nil {
			t.Error("the user gets one link too many")
		}

		time.Sleep(time.Hour)
		if kept, err := makeRoom(all, 2); err != nil || len(kept) != maxOwnLinks {
			t.Errorf("another user's link leaves %d: %v", len(kept), err)
		}
		if kept, err := makeRoom(all, 1); err != nil || len(kept) != maxOwnLinks-1 {
			t.Errorf("the user's next link leaves %d: %v", len(kept), err)
		}
	})
}
