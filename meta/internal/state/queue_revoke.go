package state

import (
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// A call that began before a save may finish with its version. One that began before a rollback or
// an undo must not. No leader knows all running calls, because its predecessor may have started
// some, so the version is marked, and the commit decides.

func (q *txQueue) revoke(op *fs.Revoke) error {
	tr, err := q.trigger(op.Trigger)
	if err != nil || tr == nil {
		return err
	}
	versions, err := TriggerVersions(q.v, op.Trigger)
	if err != nil {
		return err
	}

	for _, v := range versions {
		if !v.Revoked && v.Version != tr.Version && strings.HasPrefix(v.Version, op.Version) {
			v.Revoked = true
			q.set(keyVersion(nil, tagVersion, op.Trigger, v.Version), v.Append(q.buf[:0]))
		}
	}
	return nil
}

// refuseRevoked returns KindConflict if a version of a trigger is revoked.
func (q *txQueue) refuseRevoked(trigger, version string) error {
	var v fs.TriggerVersion
	q.key = keyVersion(q.key[:0], tagVersion, trigger, version)
	if _, err := load(q.v, q.key, v.Decode); err != nil {
		return err
	}

	if v.Revoked && q.revised() {
		return fs.Errorf("", fs.KindConflict, "", "version %.10s of %s has been rolled back or undone", version, trigger)
	}
	return nil
}
