package offsite

import (
	"context"
	"errors"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// maxBadStripes is how many damaged stripes are remembered, to find the files that have them.
const maxBadStripes = 1 << 16

type verifier struct {
	*Reader
	point           *repo.Point
	problems, files names
}

// Verify reads all of a point, by default the newest. It puts the metadata on scratch meanwhile.
// Damage is part of the verdict, and no error.
func (r *Reader) Verify(ctx context.Context, name string, scratch disk.FS) (admin.OffsiteVerdict, error) {
	const dir = "point"
	info, err := r.find(ctx, name)
	if err != nil {
		return admin.OffsiteVerdict{}, err
	}
	v := &verifier{Reader: r}
	_, err = r.repo.Owner(ctx)
	if err = v.noteDamage(err); err == nil {
		v.point, err = r.download(ctx, info, scratch, dir)
	}
	if err == nil {
		err = v.checkImage(ctx, scratch, dir)
	}
	err = errors.Join(v.noteDamage(err), disk.RemoveAll(scratch, dir))
	verdict := admin.OffsiteVerdict{OffsitePoint: describe(info, v.point), Problems: []string(v.problems), Files: []string(v.files)}
	verdict.Damaged = len(v.problems) > 0
	return verdict, err
}

// noteDamage records damage, and returns any other error.
func (v *verifier) noteDamage(err error) error {
	if fs.KindOf(err) != fs.KindCorrupt {
		return err
	}
	v.problems.add(err.Error())
	return nil
}

func (v *verifier) checkImage(ctx context.Context, d disk.FS, dir string) (err error) {
	startPhase(v.progress, "checking metadata", 0)
	image, err := meta.OpenImage(d, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, image.Close()) }()
	violations, err := image.Check()
	if err != nil {
		return err
	}
	for _, text := range violations {
		v.problems.add("metadata: " + text)
	}
	bad, err := v.checkStripes(ctx, image)
	if err != nil || len(bad) == 0 {
		return err
	}
	return image.PathsOn(bad, v.files.add)
}

// checkStripes returns the stripes that cannot be restored.
func (v *verifier) checkStripes(ctx context.Context, image *meta.Image) (map[fs.StripeID]bool, error) {
	bad := map[fs.StripeID]bool{}
	fail := func(s *fs.Stripe, why string) {
		v.problems.add(why)
		if len(bad) < maxBadStripes {
			bad[s.ID] = true
		}
	}
	locate := func(s *fs.Stripe) bool {
		s.Offsite = locationIn(v.point, s)
		if s.Offsite.Pack == 0 {
			fail(s, "the site had lost some data before it was sent")
		}
		return s.Offsite.Pack != 0
	}
	progress := startPhase(v.progress, "reading data", v.point.Bytes)
	return bad, eachBatch(ctx, image, locate, func(list []fs.Stripe) error {
		return readStripes(ctx, v.repo, list, func(s *fs.Stripe, _ []byte, damage error) error {
			progress.add(uint64(s.Len))
			if damage != nil {
				fail(s, damage.Error())
			}
			return nil
		})
	})
}
