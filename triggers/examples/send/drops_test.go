package send

import (
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func noise(size int) string {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // it cannot fail
	return string(data)
}

// dropEvery lets the link carry so many bytes of parts, and then be down for a while. It returns
// the requests that were cut.
func (s *site) dropEvery(bytes int, down time.Duration) *[]wake.Request {
	left, back := bytes, s.now
	cut := new([]wake.Request)
	s.Host.Serve = func(r wake.Request) (wake.Response, error) {
		if s.now.Before(back) {
			return wake.Response{}, io.EOF
		}
		if r.Method == "PUT" {
			left -= len(r.Body)
		}
		if left >= 0 {
			return s.pass(r)
		}
		if len(*cut) == 40 {
			s.t.Fatalf("after 40 cuts, the centre has got %d bytes", s.received)
		}
		left = bytes
		back = s.now.Add(down)
		*cut = append(*cut, r)
		return wake.Response{}, io.EOF
	}
	return cut
}

func TestLinkThatDropsEveryFewSeconds(t *testing.T) {
	for size, carried := range map[int]int{100_000: 20_000, 1_000_000: 60_000, minPart + 1: 2_000_000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			s := newSite(t, "move")
			s.isWakefs = true
			cut := s.dropEvery(carried, 3*time.Second)
			content := noise(size)
			s.put("f", content)
			s.drain()
			s.want("f", content)

			if len(*cut) > 2*size/carried+1 || s.received != size {
				t.Errorf("after %d cuts, the centre has got %d bytes", len(*cut), s.received)
			}
			if took := s.now.Sub(waketest.Time); took > time.Duration(len(*cut))*5*time.Second {
				t.Errorf("%d cuts of three seconds took %v", len(*cut), took)
			}
		})
	}
}

// The parts that seemed cut arrive later, and replace smaller ones with the same numbers.
func TestDelayedPartsShiftNothing(t *testing.T) {
	for steps := 3; steps < 8; steps++ {
		s := newSite(t, "move")
		s.isWakefs = true
		cut := s.dropEvery(60_000, 0)
		content := noise(400_000)
		s.put("f", content)
		for range steps {
			s.step()
		}
		for _, r := range (*cut)[1:] { // the first has the whole file
			s.serve(r)
		}
		s.drain()
		s.want("f", content)
	}
}

func TestGoodLinkGetsLargeParts(t *testing.T) {
	s := newSite(t, "move")
	s.isWakefs = true
	requests := 0
	s.Host.Serve = func(r wake.Request) (wake.Response, error) {
		requests++
		return s.pass(r)
	}
	content := noise(minPart + 1)
	s.put("f", content)
	s.drain()
	s.want("f", content)
	if requests != 6 {
		t.Errorf("it took %d requests", requests)
	}
}
