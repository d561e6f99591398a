package kcache

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/kept"
)

// TestSuccessorEndsLongTTLs looks up more names than can be listed, around a rotation of the list.
func TestSuccessorEndsLongTTLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kernel := &fakeKernel{}
		cacheIn := func(m *kept.Memory, err error) *Cache {
			if err != nil {
				t.Fatal(err)
			}
			host := soleMount(t, kernel).host
			host.Memory = m
			return New(kernel, host)
		}
		k := cacheIn(kept.New())
		var long []string
		for i := range 6000 {
			if i == 10 || i == 20 {
				time.Sleep(longTTL * 2 / 3)
			}
			name := fmt.Sprintf("%0255d", i)
			if lookUp(k, name, fs.Ino(2+i), fs.ModeRegular) > ShortTTL {
				long = append(long, "expire "+name)
			}
		}
		fd, err := unix.Dup(k.host.Memory.FD())
		if err := errors.Join(err, k.host.Memory.Close()); err != nil {
			t.Fatal(err)
		}
		k = cacheIn(kept.Open(fd))
		defer k.host.Memory.Close()
		k.Inherit()
		synctest.Wait()
		if sent := kernel.take(); len(long) < 1000 || len(long) == 6000 || !slices.Equal(sent, long) {
			t.Errorf("%d names had the long TTL, and %d were expired", len(long), len(sent))
		}
	})
}
