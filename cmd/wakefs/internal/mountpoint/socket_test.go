package mountpoint

import (
	"crypto/rand"
	"io"
	"net"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

func newDevice() device { return device{socket: "@wakefs-test-" + rand.Text()} }

// ask returns what the process at the other end says about its origin.
func ask(t *testing.T, c net.Conn) string {
	t.Helper()
	if c == nil {
		t.Fatal("no process listens")
	}
	defer c.Close()

	if _, err := c.Write([]byte{msgOrigin}); err != nil {
		t.Fatal(err)
	}
	response, err := io.ReadAll(c)
	if err != nil {
		t.Fatal(err)
	}
	return string(response)
}

func TestReusedDeviceLeadsToLatestMount(t *testing.T) {
	d := newDevice()
	for _, data := range "abcdefghijkl" { // the numbers reach two digits
		a := &announcement{origin: Origin{Data: string(data)}}
		d.listen(a.serve)

		want := `{"data":"` + string(data) + "\"}\n"
		if got := ask(t, d.dial()); got != want {
			t.Fatalf("the origin is %q, want %q", got, want)
		}
	}
}

// The next mount of the device may have no socket yet, or no longer.
func TestEndedMountHasNoOrigin(t *testing.T) {
	d, ended := newDevice(), make(chan struct{})
	a := &announcement{origin: Origin{Data: "a"}, ended: ended}
	d.listen(a.serve)

	close(ended)
	if got := ask(t, d.dial()); got != "" {
		t.Errorf("the origin is %q", got)
	}
}

func TestSocketWithoutNumber(t *testing.T) {
	d := newDevice()
	earlier, err := net.Listen("unix", d.socket)
	if err != nil {
		t.Fatal(err)
	}
	c := d.dial()
	if c == nil {
		t.Fatal("a command does not reach a process without a numbered socket")
	}
	_ = c.Close()

	// That name leads to this process once the other has exited.
	a := &announcement{origin: Origin{Data: "a"}}
	d.listen(a.serve)
	if err := earlier.Close(); err != nil {
		t.Fatal(err)
	}

	testkit.Eventually(t, "the process has taken the name", func() (err error) {
		c, err = net.Dial("unix", d.socket)
		return err
	})
	if got := ask(t, c); got != "{\"data\":\"a\"}\n" {
		t.Errorf("the origin is %q", got)
	}
}
