package uploadlink

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/hold"
)

// The errors that a link's holder may learn.
var (
	ErrOver     = errors.New("this link has expired or was revoked, is paused, or has lost its folder; ask its sender")
	ErrFiles    = errors.New("this link takes no more files; ask its sender for another")
	ErrBytes    = errors.New("this file is larger than what the link still takes; ask its sender for another link")
	ErrBusy     = errors.New("too many uploads through this link are under way; send fewer at a time")
	ErrReceived = errors.New("this file was received before")
	ErrKey      = errors.New("other content was received with this name and Idempotency-Key or delivery; use a new key for each file")
)

const (
	maxUploads = 64  // through one link at a time, on one node
	maxKeys    = 100 // see record.Receipts
)

// A Link is a link that worked when it was opened.
type Link struct {
	admin.UploadLink

	s      *Store
	token  string
	record *record
	dir    fs.Ino // the folder
	files  *userfs.FS
}

// Open returns the link of a token, which is the last name in its URL. Errors: ErrOver,
// hold.ErrHeld.
func (s *Store) Open(ctx context.Context, token string) (*Link, error) {
	ctx, cancel := withTimeout(ctx)
	defer cancel()
	id, secret, _ := strings.Cut(token, "-")
	if len(id) != idLength {
		return nil, ErrOver
	}
	r, err := s.read(ctx, id)
	if err != nil {
		return nil, err
	}
	if r == nil || subtle.ConstantTimeCompare([]byte(digest(secret)), []byte(r.Secret)) != 1 {
		return nil, ErrOver
	}

	var u *account.User
	if r.User != "" {
		if u, err = s.cfg.Users.Find(ctx, r.userIn); err != nil {
			return nil, err
		}
	}
	if r.hasEnded(u) {
		return nil, ErrOver
	}

	l := &Link{s: s, token: token, record: r, files: s.filesOf(r, u)}
	if l.UploadLink, l.dir, err = s.locate(ctx, r, u); err != nil {
		return nil, err
	}
	if l.State == admin.LinkHeld {
		return nil, hold.ErrHeld
	}
	if l.State != admin.LinkOpen && l.State != admin.LinkFull {
		return nil, ErrOver
	}
	return l, nil
}

// A File is what a link's holder sends.
type File struct {
	userfs.Upload
	Names []string // of its folders below the link's, and its own
	// Key, if set, is the same when the sender repeats an upload whose response it has missed.
	Key string
	// Delivery, if set, is the sender's name for files that appear together; see Link.Deliver.
	Delivery string

	content hash.Hash // of what has been read of the body, if there is a Key or a Delivery
}

func (f *File) keyDigest() string {
	return digest(strings.Join(f.Names, "/") + "\x00" + f.Key)[:16]
}

// receipt identifies the key and the content of a file that has been read.
func (f *File) receipt() string {
	return f.keyDigest() + hex.EncodeToString(f.content.Sum(nil)[:8])
}

// earlierReceipt returns that of a file with the same name and key, or "" if none was received.
func (l *Link) earlierReceipt(ctx context.Context, f *File) (string, error) {
	if f.Delivery != "" {
		ctx, cancel := withTimeout(ctx)
		defer cancel()
		return l.stagedReceipt(ctx, f)
	}

	key := f.keyDigest()
	i := slices.IndexFunc(l.record.Receipts, func(r string) bool { return strings.HasPrefix(r, key) })
	if f.Key == "" || i < 0 {
		return "", nil
	}
	return l.record.Receipts[i], nil
}

// admit returns an error unless the link takes a file of a size. If there is an earlier receipt,
// the body must have been read.
func (l *Link) admit(f *File, size int64, earlier string) error {
	switch {
	case earlier != "" && earlier == f.receipt():
		return ErrReceived
	case earlier != "":
		return ErrKey
	case l.Files >= l.MaxFiles:
		return ErrFiles
	case size > l.MaxBytes-l.Bytes:
		return ErrBytes
	}
	return nil
}

func (l *Link) deposit(f *File) *userfs.Deposit {
	return &userfs.Deposit{
		Upload: f.Upload, Folder: l.dir, Names: f.Names, Sender: "link " + l.ID, Xattr: Xattr, Value: l.ID,
	}
}

// Check returns the error that Receive would return now, without reading the body. It assumes that
// a key is not used for other content.
func (l *Link) Check(ctx context.Context, f *File) error {
	earlier, err := l.earlierReceipt(ctx, f)
	if err != nil {
		return err
	}
	if earlier != "" {
		return ErrReceived
	}
	if err := l.admit(f, f.Size, ""); err != nil {
		return err
	}
	if f.Delivery == "" {
		return l.files.CheckDeposit(ctx, l.deposit(f))
	}

	room, err := l.stageRoom(ctx, l.deposit(f))
	if err == nil && f.Size > max(room, 0) {
		return fs.KindQuota
	}
	return err
}

// Receive adds a file, and returns its path and size. One of a delivery has no path yet. Neither
// the path nor an error other than those of this package and of the body is for the link's holder
// to see.
func (l *Link) Receive(ctx context.Context, f *File) (p string, size int64, err error) {
	if f.Key != "" || f.Delivery != "" {
		f.content = sha256.New()
		f.Body = io.TeeReader(f.Body, f.content)
	}
	earlier, err := l.earlierReceipt(ctx, f)
	if err != nil {
		return "", 0, err
	}
	if earlier != "" { // a repetition is compared, not stored
		if _, err := io.Copy(io.Discard, io.LimitReader(f.Body, l.Bytes+1)); err != nil {
			return "", 0, err
		}
	}

	if err := l.admit(f, f.Size, earlier); err != nil {
		return "", 0, err
	}
	t, err := l.s.enter(l.ID)
	if err != nil {
		return "", 0, err
	}
	defer l.s.leave(l.ID, t)
	body := &meteredBody{r: f.Body, link: l, traffic: t}
	defer body.release()

	commit := func(stored int64, publish userfs.Publisher) error {
		body.release() // from now on, the link's note decides
		t.committing <- struct{}{}
		defer func() { <-t.committing }()

		// It goes on if the sender leaves, so that the outcome is known.
		size = stored
		return untilNoConflict(context.WithoutCancel(ctx), metaTimeout, func(ctx context.Context) (err error) {
			p, err = l.commit(ctx, f, size, publish)
			return err
		})
	}

	d := l.deposit(f)
	d.Body = body
	if f.Delivery != "" {
		err = l.stage(ctx, f, d, commit)
	} else {
		err = l.files.Deposit(ctx, d, commit)
	}
	return p, size, err
}

// untilNoConflict repeats a change of a link's note, which other nodes may change too.
func untilNoConflict(ctx context.Context, timeout time.Duration, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		if err := attempt(ctx); fs.KindOf(err) != fs.KindConflict {
			return err
		}
		if err := fs.Sleep(ctx, rand.N(10*time.Millisecond)); err != nil {
			return err
		}
	}
}

// commit publishes a file and counts it. Hours may have passed since the link was opened.
func (l *Link) commit(ctx context.Context, f *File, size int64, publish userfs.Publisher) (string, error) {
	now, err := l.s.Open(ctx, l.token)
	if err != nil {
		return "", err
	}
	earlier, err := now.earlierReceipt(ctx, f)
	if err != nil {
		return "", err
	}
	if err := now.admit(f, size, earlier); err != nil {
		return "", err
	}

	now.record.count(f, size)
	note, err := now.record.put()
	if err != nil {
		return "", err
	}
	return publish(ctx, now.files, note)
}

func (r *record) count(f *File, size int64) {
	r.Files++
	r.Bytes += size
	switch {
	case f.Delivery != "":
		r.Staged += size
	case f.Key != "":
		r.remember(f.receipt())
	}
}

func (r *record) remember(receipt string) {
	r.Receipts = append(r.Receipts, receipt)
	r.Receipts = r.Receipts[max(len(r.Receipts)-maxKeys, 0):]
}

// traffic is the uploads through one link that are under way on this node.
type traffic struct {
	committing chan struct{} // a semaphore; Txs that were made side by side would only conflict

	// These are guarded by Store.mu.
	uploads int
	bytes   int64 // that the unfinished bodies have brought
}

func (s *Store) enter(id string) (*traffic, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.traffic[id]
	if t == nil {
		t = &traffic{committing: make(chan struct{}, 1)}
		s.traffic[id] = t
	}
	if t.uploads == maxUploads {
		return nil, ErrBusy
	}
	t.uploads++
	return t, nil
}

func (s *Store) leave(id string, t *traffic) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.uploads--
	if t.uploads == 0 {
		delete(s.traffic, id)
	}
}

// A meteredBody fails when it exceeds what its link takes. It also fails when the link's unfinished
// bodies together exceed its limit, or many that never end could fill the disks.
type meteredBody struct {
	r       io.Reader
	link    *Link
	traffic *traffic
	read    int64 // its part of traffic.bytes
}

func (b *meteredBody) Read(p []byte) (int, error) {
	n, err := b.r.Read(p)
	all := b.add(int64(n))
	switch {
	case b.read > b.link.MaxBytes-b.link.Bytes:
		return n, ErrBytes
	case all > b.link.MaxBytes:
		b.release() // at once, so that the others go on
		return n, ErrBusy
	}
	return n, err
}

func (b *meteredBody) add(n int64) (all int64) {
	b.link.s.mu.Lock()
	defer b.link.s.mu.Unlock()
	b.read += n
	b.traffic.bytes += n
	return b.traffic.bytes
}

func (b *meteredBody) release() { b.add(-b.read) }
