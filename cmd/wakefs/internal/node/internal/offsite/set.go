package offsite

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// The range of --every.
const (
	MinEvery = 10 * time.Second
	MaxEvery = 365 * day
)

// A change is a call of Set in the making.
type change struct {
	admin.OffsiteRequest
	term    meta.Term
	system  fs.SystemID
	oldNote []byte
	old     settings // only the schedule, if the copy is off or locked
	next    settings
	// related says that this file system has written the copy in next, or was restored from it.
	related bool
	// locked says that the old settings cannot be decrypted.
	locked bool
	// inherited is the number of the newest point that this file system takes over, or 0.
	inherited uint64
}

// Set starts a copy, or changes its settings.
func (s *Service) Set(ctx context.Context, q admin.OffsiteRequest) (admin.Recovery, error) {
	s.setting.Lock()
	defer s.setting.Unlock()
	c, err := s.planChange(ctx, q)
	if err != nil {
		return admin.Recovery{}, err
	}
	if q.Recovery.URL != "" || q.TakeOver { // the other settings can be changed while offline
		err = s.claim(ctx, c)
	}
	if err == nil && !q.DryRun {
		err = s.commitChange(ctx, c)
	}
	return c.next.Recovery, err
}

func (s *Service) planChange(ctx context.Context, q admin.OffsiteRequest) (c *change, err error) {
	c = &change{OffsiteRequest: q}
	if c.term, err = s.o.Meta.Term(); err != nil {
		return nil, err
	}
	if c.system, err = s.o.Meta.System(ctx); err != nil {
		return nil, err
	}
	if c.oldNote, err = c.term.Note(settingsNote); err != nil {
		return nil, err
	}
	t, err := s.targetOf(c.oldNote)
	c.locked = errors.Is(err, errLocked)
	if err == nil {
		c.old = t.settings
	} else if q.Recovery.URL == "" {
		return nil, err
	}
	j, _, err := readNote[journal](c.term, journalNote)
	if err != nil {
		return nil, err
	}
	if t == nil {
		c.old.schedule = j.Schedule
	}
	c.next = merge(c.old, &q)
	c.related = bytes.Equal(j.Copy, copyID(&c.next.Recovery))
	if c.related && !q.Prune {
		c.next.honor(c.old.schedule, j.Reserved)
	}
	return c, c.validate()
}

// merge returns settings with the changes of a request. Another URL without a key is a new copy.
func merge(old settings, q *admin.OffsiteRequest) settings {
	next, given := old, q.Recovery
	given.URL = strings.TrimRight(given.URL, "/")
	r := &next.Recovery
	if given.URL != "" && given.URL != r.URL {
		*r = admin.Recovery{Format: admin.RecoveryFormat, URL: given.URL, Key: make([]byte, repo.KeySize)}
		_, _ = rand.Read(r.Key) // never fails
	}
	if given.Key != nil {
		r.Key = given.Key
	}
	if given.KeyID != "" {
		r.KeyID, r.Secret, r.SessionToken = given.KeyID, given.Secret, given.SessionToken
	}
	r.Region, r.CA = cmp.Or(given.Region, r.Region), cmp.Or(given.CA, r.CA)
	next.Every = cmp.Or(q.Every, old.Every, DefaultEvery)
	next.Keep = cmp.Or(q.Keep, old.Keep, DefaultKeep)
	next.Earlier = nil
	next.Nodes = cmp.Or(q.Nodes, old.Nodes)
	if q.Limit != nil {
		next.Limit = *q.Limit
	}
	return next
}

func (c *change) validate() error {
	switch {
	case c.next.Every < MinEvery || c.next.Every > MaxEvery || c.next.Keep <= 0 || c.next.Limit < 0:
		return fs.Errorf("off-site copy", fs.KindInvalid, "", "the interval, the retention or the limit is out of range")
	case c.Keep != 0 && c.Keep < c.next.Every:
		return fmt.Errorf("--keep %v is less than the interval of %v; for a month, give 30d", c.Keep, c.next.Every)
	case c.next.Recovery.KeyID == "" || c.next.Recovery.Secret == "":
		return errors.New("the bucket's credentials are missing; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	case c.Nodes != 0 && c.old.Nodes == 0:
		return errors.New("--nodes changes what `wakefs restore --nodes` waits for, and nothing waits; leave it out")
	case c.old.Browse && (c.TakeOver || !c.related):
		return errors.New("this file system was restored with --browse, and makes no points; restore again without it")
	case !c.related && c.old.Recovery.URL != "":
		return checkNothingToRefill(c.term)
	}
	return nil
}

// checkNothingToRefill refuses to give up a copy that has the only version of some data.
func checkNothingToRefill(term meta.Term) error {
	report, err := assess(term)
	if err == nil && report.Offsite.Stripes > 0 {
		err = fmt.Errorf("%s of data is only in the present bucket; wait until `wakefs offsite status` shows no refill, "+
			"or give that data up with `wakefs offsite off --force`", humanize.IBytes(report.Offsite.Bytes))
	}
	return err
}

// claim decides whether this file system reads or writes the copy, and makes it the owner if it is
// to write.
func (s *Service) claim(ctx context.Context, c *change) error {
	at := c.next.Recovery.URL
	r, err := s.o.Dial.open(&c.next.Recovery, 0)
	if err != nil {
		return err
	}
	unused, err := r.IsUnused(ctx)
	if err != nil {
		return err
	}
	if unused {
		return s.claimUnused(ctx, c, r)
	}
	owner, err := r.Owner(ctx)
	damaged := fs.KindOf(err) == fs.KindCorrupt
	if damaged {
		err = checkKey(ctx, r, at)
	}
	moves := c.related && c.old.Recovery.URL != "" && c.old.Recovery.URL != at
	if err == nil && moves {
		err = s.checkMoved(ctx, c, r)
	}
	switch {
	case err != nil:
		return err
	case owner == c.system:
		// Restored metadata that needs the recovery file does not know the later points.
		takesOver := c.TakeOver || c.old.ReadOnly || c.locked || !c.related
		c.next.ReadOnly = false
		if takesOver {
			return c.inherit(ctx, r)
		}
		return nil
	case !c.related:
		return fmt.Errorf("%s has the copy of another file system; give another prefix and recovery file, "+
			"or get its files with `wakefs restore --offsite`", at)
	case c.TakeOver:
		c.next.ReadOnly = false
		if c.DryRun {
			return nil
		}
		if err := r.Claim(ctx, c.system); err != nil {
			return err
		}
		return c.inherit(ctx, r)
	case damaged && !c.old.ReadOnly:
		return fmt.Errorf("the owner of %s cannot be read; if no other site writes there, add --take-over", at)
	}
	c.next.ReadOnly = true
	return nil
}

// checkMoved returns an error if data that the disks lack has not reached the copy's new place. A
// pack that the old place cannot supply either is no reason to stay there.
func (s *Service) checkMoved(ctx context.Context, c *change, next *repo.Repo) error {
	old, err := s.o.Dial.open(&c.old.Recovery, 0)
	if err != nil {
		return err
	}
	m, err := c.term.Map()
	if err != nil {
		return err
	}
	var moved inventory
	if err := moved.refresh(ctx, next); err != nil {
		return err
	}
	isLost := lossTest(&m)
	lacking := map[fs.PackID]bool{}
	err = c.term.EachLiveStripe(ctx, func(stripe *fs.Stripe) error {
		if stripe.Offsite.Usable() && isLost(stripe) && !moved.has(stripe.Offsite) {
			lacking[stripe.Offsite.Pack] = true
		}
		return nil
	})
	if err != nil {
		return err
	}
	for id := range lacking {
		err := old.ProbePack(ctx, id)
		if err == nil {
			return fmt.Errorf("%s lacks %s, whose data is not on the disks; finish moving the objects first",
				c.next.Recovery.URL, repo.PackName(id))
		}
		if fs.KindOf(err) != fs.KindCorrupt {
			break // the old place is out of reach
		}
	}
	return ctx.Err()
}

// inherit makes the points in the bucket this file system's own. They keep their retention, which
// may be longer than the one that was restored.
func (c *change) inherit(ctx context.Context, r *repo.Repo) error {
	points, err := r.Points(ctx)
	if err != nil || len(points) == 0 {
		return err
	}
	c.inherited = points[len(points)-1].Number
	info, p, err := newestIntact(ctx, r, points)
	if err != nil || p == nil || c.Prune {
		return err
	}
	theirs, err := settingsIn(info, p)
	if err != nil {
		return err
	}
	c.next.honor(theirs.schedule, c.inherited)
	return nil
}

// newestIntact returns the newest of some points that can be read with the key, or nil.
func newestIntact(ctx context.Context, r *repo.Repo, points []repo.PointInfo) (repo.PointInfo, *repo.Point, error) {
	for _, info := range slices.Backward(points) {
		if p, err := r.Point(ctx, info); fs.KindOf(err) != fs.KindCorrupt {
			return info, p, err
		}
	}
	return repo.PointInfo{}, nil, nil
}

// checkKey returns an error unless some point was written with the key.
func checkKey(ctx context.Context, r *repo.Repo, at string) error {
	points, err := r.Points(ctx)
	if err != nil {
		return err
	}
	if _, p, err := newestIntact(ctx, r, points); p != nil || err != nil {
		return err
	}
	return fmt.Errorf("%s has other objects, or a copy with another key; give an unused prefix, "+
		"or the recovery file of that copy", at)
}

func (s *Service) claimUnused(ctx context.Context, c *change, r *repo.Repo) error {
	at := c.next.Recovery.URL
	if c.old.Recovery.URL != "" {
		if err := checkNothingToRefill(c.term); err != nil {
			return err
		}
	}
	if c.Moved {
		return fmt.Errorf("the recovery file is that of a copy elsewhere, and %s is empty; for a new copy, name a new file", at)
	}
	c.next.ReadOnly = false
	if c.DryRun {
		return nil
	}
	before := s.hasOwnFile(ctx, at)
	if err := r.Claim(ctx, c.system); err != nil {
		return err
	}
	if !before && s.hasOwnFile(ctx, at) { // each round would copy the one before
		return errors.Join(fmt.Errorf("%s is served by this very file system; give a bucket elsewhere", at), r.Abandon(ctx))
	}
	return nil
}

// hasOwnFile reports whether this file system has the file that the first object of a copy would
// be, if its own gateway served the URL.
func (s *Service) hasOwnFile(ctx context.Context, at string) bool {
	u, err := url.Parse(at)
	if err != nil {
		return false
	}
	attr := fs.Attr{Ino: fs.RootIno}
	for name := range strings.SplitSeq(strings.Trim(u.Path, "/")+"/"+repo.FormatObject, "/") {
		if attr, err = s.o.Session.Lookup(ctx, attr.Ino, name); err != nil {
			return false
		}
	}
	return true
}

func (s *Service) commitChange(ctx context.Context, c *change) error {
	put, err := s.putSettings(&c.next, c.oldNote)
	if err != nil {
		return err
	}
	resume, err := s.stopWriter(ctx)
	if err != nil {
		return err
	}
	defer resume()
	return updateNote(ctx, c.term, journalNote, func(j *journal) {
		if !c.related {
			*j = journal{Copy: copyID(&c.next.Recovery)}
		}
		if c.inherited != 0 {
			j.supersede(c.inherited)
		}
		j.Schedule = c.next.schedule
		if j.WaitingSince.IsZero() && !c.next.ReadOnly {
			j.WaitingSince = s.now() // so a round begins at once
		}
	}, put)
}

// Off stops the copy, and forgets its key. It leaves the bucket as it is.
func (s *Service) Off(ctx context.Context, q admin.OffsiteOffRequest) error {
	s.setting.Lock()
	defer s.setting.Unlock()
	term, err := s.o.Meta.Term()
	if err != nil {
		return err
	}
	old, err := term.Note(settingsNote)
	if err != nil || len(old) == 0 {
		return err
	}
	if !q.Force {
		if err := checkNothingToRefill(term); err != nil {
			return err
		}
	}
	resume, err := s.stopWriter(ctx)
	if err != nil {
		return err
	}
	defer resume()
	forgetWait := func(j *journal) { j.WaitingSince = time.Time{} }
	frozen, err := term.Note(meta.FrozenHistoryNote) // by a restore for browsing, which ends here
	if err != nil {
		return err
	}
	return updateNote(ctx, term, journalNote, forgetWait,
		&fs.PutNote{Name: settingsNote, Old: old}, &fs.PutNote{Name: meta.FrozenHistoryNote, Old: frozen})
}
