package metrics

import (
	"strings"
	"sync/atomic"
	"time"
)

// The recent past is divided into userSlots slots of userSlot each.
const (
	userSlot  = 125 * time.Millisecond
	userSlots = 16
)

// Users measures how much users ask of a node: through its mount and S3, from other machines'
// mounts, and on the leader also through the other nodes. Functions yield to all of them. The zero
// value has seen no request. It is safe for concurrent use.
type Users struct {
	last  atomic.Int64            // time of the last request, ns
	slots [userSlots]atomic.Int64 // the number of the last slot with a request, modulo userSlots
}

// NoteUser records a request of a user.
func (u *Users) NoteUser() {
	now := time.Now().UnixNano()
	u.last.Store(now)

	number := max(now, 0) / int64(userSlot)
	if slot := &u.slots[number%userSlots]; slot.Load() != number {
		slot.Store(number)
	}
}

// userSessions has the beginnings of the names of the sessions that work for users. A node's own
// session serves its mount.
var userSessions = []string{"mount ", "copy ", "s3 ", "console", "node"}

// NoteSession records a request, if its session works for users.
func (u *Users) NoteSession(name string) {
	for _, prefix := range userSessions {
		if strings.HasPrefix(name, prefix) {
			u.NoteUser()
			return
		}
	}
}

// Busy reports whether there has just been a request.
func (u *Users) Busy() bool {
	age := time.Now().UnixNano() - u.last.Load()
	return age >= 0 && age < int64(busyWindow) // the clock may have been set back
}

// Quiet returns the fraction of the last two seconds, 0 to 1, in which there was no request.
func (u *Users) Quiet() float64 {
	now, busy := time.Now().UnixNano()/int64(userSlot), 0
	for i := range u.slots {
		if age := now - u.slots[i].Load(); age >= 0 && age < userSlots {
			busy++
		}
	}
	return 1 - float64(busy)/userSlots
}
