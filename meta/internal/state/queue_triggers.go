package state

import (
	"cmp"
	"hash/fnv"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs"
)

// trigger returns a trigger's registration, or nil.
func (q *txQueue) trigger(name string) (*fs.Trigger, error) {
	tr := new(fs.Trigger)
	ok, err := load(q.v, keyString(nil, tagTrigger, name), tr.Decode)
	if err != nil || !ok {
		return nil, err
	}
	return tr, nil
}

// register stores a trigger's registration, or removes it if del is set, and changes Epoch.
func (q *txQueue) register(tr *fs.Trigger, del bool) {
	tr.Stats = fs.TriggerStats{}
	key, val := keyString(nil, tagTrigger, tr.Name), tr.Append(nil)
	if del {
		val = nil
		q.v.Delete(key)
	} else {
		q.v.Set(key, val)
	}
	h := fnv.New64a()
	for _, b := range [][]byte{key1(nil, 0, q.c.Epoch), key, {0}, val} {
		h.Write(b)
	}
	q.c.Epoch = max(h.Sum64(), 1)
	q.eff.Triggers = true
}

func (q *txQueue) putTrigger(op *fs.PutTrigger) error {
	tr := op.Trigger
	if err := checkTrigger(&tr); err != nil {
		return err
	}
	since, err := q.pendingSince(tr.Name)
	if err != nil {
		return err
	}
	ver := fs.TriggerVersion{Version: tr.Version, Since: since}
	kept, err := load(q.v, keyVersion(nil, tagVersion, tr.Name, tr.Version), ver.Decode)
	if err != nil {
		return err
	}
	if len(op.Source) > 0 {
		ver.Size, ver.Saved = int64(len(op.Source)), q.tx.Time
		if q.c.Format >= FormatIndexed { // the Txs in logs of earlier formats stored no owner
			ver.Owner, ver.HasOwner = tr.Owner.UID, true
		}
		q.v.Set(keyVersion(nil, tagSource, tr.Name, tr.Version), op.Source)
	} else if !kept {
		return fs.E("", fs.KindNotFound, "trigger "+tr.Name+" version "+tr.Version, nil)
	}
	ver.Revoked = false
	ver.Deployed, ver.Since = q.tx.Time, min(ver.Since, since)
	q.set(keyVersion(nil, tagVersion, tr.Name, tr.Version), ver.Append(q.buf[:0]))
	s, err := q.stat(tr.Name)
	if err != nil {
		return err
	}
	if s == nil {
		if err := q.newStat(tr.Name); err != nil {
			return err
		}
	}
	old, err := q.trigger(tr.Name)
	if err != nil {
		return err
	}
	if err := q.renewLedger(old, &tr); err != nil {
		return err
	}
	q.keepInterval(old, &tr)
	tr.Deployed, tr.Size = ver.Deployed, ver.Size
	q.register(&tr, false)
	return nil
}

// keepInterval sets EverySince, so that a save does not begin an interval anew. old may be nil.
func (q *txQueue) keepInterval(old, tr *fs.Trigger) {
	since := tr.EverySince
	if old != nil && old.Version != "" {
		since = 0
		if old.Every == tr.Every {
			since = cmp.Or(old.EverySince, old.Deployed)
		}
	}

	tr.EverySince = 0
	if since != 0 && strings.HasPrefix(tr.Every, "@every ") && q.revised() {
		tr.EverySince = since
	}
}

// pendingSince returns the oldest change time among the files of a trigger's pending invocations,
// or the Tx's time if there are none.
func (q *txQueue) pendingSince(trigger string) (since int64, err error) {
	list, err := invocationsOf(q.v, tagInvocation, trigger, 0, maxScanned)
	if err != nil {
		return 0, err
	}
	since = q.tx.Time
	for i := range list {
		n, err := q.fileOf(&list[i].Event)
		if err != nil {
			return 0, err
		}
		if n != nil {
			since = min(since, lastChange(n))
		}
	}
	if len(list) < maxScanned {
		return since, nil
	}
	// There are too many to scan. The live version's Since covers all pending invocations.
	tr, err := q.trigger(trigger)
	if err != nil || tr == nil {
		return 0, err
	}
	var live fs.TriggerVersion
	_, err = load(q.v, keyVersion(nil, tagVersion, trigger, tr.Version), live.Decode)
	return min(since, live.Since), err
}

// maxScanned limits how many pending invocations are scanned when a version is deployed.
const maxScanned = 1000

func lastChange(n *inode) int64 { return max(n.Mtime, n.Ctime) }

// fileOf returns an event's file, or nil if it has none or the file was deleted.
func (q *txQueue) fileOf(e *fs.Event) (*inode, error) {
	if e.Ino == 0 {
		return nil, nil
	}
	n, err := q.tree.inode(e.Ino)
	if err == fs.KindNotFound {
		return nil, nil
	}
	return n, err
}

// lowerSince lowers the Since of a trigger's current version to the last change of n, a file for
// which the trigger gets an event. That is needed only if n last changed before live, the time of
// deployment.
func (q *txQueue) lowerSince(trigger string, live int64, n *inode) error {
	if n == nil || !n.IsRegular() || lastChange(n) >= live {
		return nil
	}
	tr, err := q.trigger(trigger)
	if err != nil || tr == nil {
		return err
	}
	var ver fs.TriggerVersion
	key := keyVersion(nil, tagVersion, trigger, tr.Version)
	ok, err := load(q.v, key, ver.Decode)
	if err != nil || !ok || ver.Since <= lastChange(n) {
		return err
	}
	ver.Since = lastChange(n)
	q.v.Set(key, ver.Append(nil))
	return nil
}

func checkTrigger(tr *fs.Trigger) error {
	if err := checkName(tr.Name); err != nil {
		return err
	}
	if err := checkName(tr.Version); err != nil {
		return invalid("version %q", tr.Version)
	}
	for _, l := range tr.Limits {
		if l.Amount <= 0 || l.Per <= 0 || l.Kind > fs.LimitCPU {
			return invalid("limit %+v", l)
		}
	}
	for _, on := range tr.On {
		for _, list := range [][]string{on.Globs, on.Not} {
			for _, g := range list {
				if !strings.HasPrefix(g, "/") || !doublestar.ValidatePattern(g) {
					return invalid("invalid pattern %q: expected a glob for absolute paths", g)
				}
			}
		}
	}
	return nil
}

func (q *txQueue) setTrigger(op *fs.SetTrigger) error {
	tr, err := q.trigger(op.Name)
	if err != nil {
		return err
	}
	if tr == nil {
		if op.Refused == "" {
			return fs.E("", fs.KindNotFound, "trigger "+op.Name, nil)
		}
		if err := checkName(op.Name); err != nil {
			return err
		}
		if err := q.newStat(op.Name); err != nil {
			return err
		}
		tr = &fs.Trigger{Name: op.Name}
	}
	if tr.Version == "" {
		tr.Source = op.Source
	}
	tr.Disabled, tr.Refused = op.Disabled, op.Refused
	q.register(tr, false)
	return nil
}

func (q *txQueue) dropTrigger(op *fs.DropTrigger) error {
	tr, err := q.trigger(op.Name)
	if err != nil {
		return err
	}
	if tr == nil {
		return fs.E("", fs.KindNotFound, "trigger "+op.Name, nil)
	}
	s, err := q.stat(op.Name)
	if err != nil {
		return err
	}
	if s != nil {
		s.gone = true
		if err := orElse(q.dropSent(s.id), q.retireLedger(s, tr)); err != nil {
			return err
		}
	}
	var keys [][]byte
	for _, tag := range []byte{tagVersion, tagSource, tagSettling, tagLine} {
		lo := keyVersion(nil, tag, op.Name, "")
		hi := append(keyString(nil, tag, op.Name), 1)
		err := scan(q.v, lo, hi, false, func(k, _ []byte) (bool, error) {
			keys = append(keys, append([]byte(nil), k...))
			if tag == tagLine {
				keys = append(keys, key1(nil, tagInvocation, lastID(k)))
			}
			return true, nil
		})
		if err != nil {
			return err
		}
	}
	for _, k := range keys {
		q.v.Delete(k)
	}
	q.register(tr, true)
	return q.dropStrayFollowers()
}
