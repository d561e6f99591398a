package janitor_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// smallSite is a site with three small disks, whose files are overwritten in place.
type smallSite struct {
	*site
	rnd     *rand.Rand
	noise   []byte
	names   []string // of the files that are overwritten
	written int64
	stall   time.Duration // the longest wait of a writer
}

const (
	smallDisk = 96 << 20
	imageSize = 8 << 20
)

func newSmallSite(t *testing.T, o meta.Options, hosts ...int) *smallSite {
	seed := testkit.Seed(t)
	s := &smallSite{
		site: &site{Hosts: testcluster.NewHosts(t, o), files: map[string][]byte{}},
		rnd:  rand.New(rand.NewPCG(seed, 0)), noise: make([]byte, 2*imageSize),
	}
	_, err := rand.NewChaCha8([32]byte{byte(seed)}).Read(s.noise)
	s.Must(err)
	s.join(hosts...)
	for _, h := range s.hosts {
		for _, d := range h.Disks {
			d.SetCapacity(smallDisk)
		}
	}
	time.Sleep(10 * time.Second)
	s.Must(s.Client.Stripes().Refresh(t.Context()))
	return s
}

func (s *smallSite) df() fs.StatFS {
	time.Sleep(3 * time.Second) // for the disks' reports
	df, err := s.Meta.StatFS(s.T.Context())
	s.Must(err)
	return df
}

func (s *smallSite) random(n int) []byte { return s.noise[s.rnd.IntN(imageSize):][:n] }

// fill adds files until a share of what df calls the capacity is used.
func (s *smallSite) fill(percent uint64) {
	df := s.df()
	for left := int(df.Free) - int(df.Capacity*(100-percent)/100); left > 0; left -= imageSize {
		name, data := fmt.Sprint("/image", len(s.files)), bytes.Clone(s.random(min(left, imageSize)))
		s.Must(s.Write(name, data))
		s.files[name] = data
		if len(data) == imageSize {
			s.names = append(s.names, name)
		}
	}
}

func (s *smallSite) ino(name string) fs.Ino {
	a, err := s.Client.Resolve(s.T.Context(), name, true)
	s.Must(err)
	return a.Ino
}

// overwrite writes about total bytes at random places, in blocks of the given sizes.
func (s *smallSite) overwrite(total uint64, sizes ...int) {
	s.T.Helper()
	ctx := s.T.Context()
	for end := s.written + int64(total); s.written < end; {
		name, size := s.names[s.rnd.IntN(len(s.names))], sizes[s.rnd.IntN(len(sizes))]
		h, _, err := s.Client.Open(ctx, testcluster.Root, s.ino(name), client.Write)
		s.Must(err)
		began := time.Now()
		for range max((512<<10)/size, 1) {
			off, data := s.rnd.IntN(imageSize/size)*size, s.random(size)
			s.Must(h.WriteAt(ctx, data, int64(off), false))
			copy(s.files[name][off:], data)
			s.written += int64(size)
		}
		if err := h.Release(ctx); err != nil {
			s.T.Fatalf("after %d MiB of overwrites: %v; %+v", s.written>>20, err, s.df())
		}
		s.stall = max(s.stall, time.Since(began))
	}
}

// verify reads all files, and checks the metadata and the writers' waits.
func (s *smallSite) verify() {
	s.T.Helper()
	for name, want := range s.files {
		if got, err := s.Read(name); err != nil || !bytes.Equal(got, want) {
			s.T.Errorf("%s has %d bytes that differ from the %d written: %v", name, len(got), len(want), err)
		}
	}
	if r, err := s.Node.Check(s.T.Context(), false); err != nil || r.Found > 0 {
		s.T.Errorf("the metadata: %q, %v", r.Problems, err)
	}
	if s.stall >= 5*time.Second {
		s.T.Errorf("a writer waited for %v", s.stall)
	}
}

// TestWhatDfPromises writes all that df calls free, and goes on overwriting. Only more than the
// disks hold is refused, and deleting makes room again.
func TestWhatDfPromises(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		s := newSmallSite(t, meta.Options{History: true}, 3)
		s.fill(60)
		s.overwrite(s.df().Capacity, 4<<20, 1<<20, 64<<10)
		s.fill(100)
		s.overwrite(s.df().Capacity/4, 4<<20, 1<<20, 64<<10)
		s.verify()

		began := time.Now()
		err := s.Write("/too much", make([]byte, 40<<20))
		if fs.KindOf(err) != fs.KindNoSpace || time.Since(began) > 30*time.Second {
			t.Fatalf("after %v, more than the disks hold: %v", time.Since(began), err)
		}
		for _, name := range append(s.names[:3:3], "/too much") {
			_, err := s.Client.Unlink(t.Context(), testcluster.Root, fs.RootIno, name[1:], false)
			s.Must(err)
			delete(s.files, name)
		}
		s.Must(s.Client.KeepAlive(t.Context()))
		s.names = s.names[3:]
		s.fill(100)
		s.verify()
	})
}
