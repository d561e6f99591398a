package worker

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testhost"
)

// TestLibraryInSandbox runs what would reach for files, the process or much memory.
func TestLibraryInSandbox(t *testing.T) {
	testkit.Slow(t)
	var table strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&table, "%q: {%d, []int{1, 2}},\n", fmt.Sprint("k", i), i)
	}
	pool := newPool(t)
	for _, tt := range []struct {
		name, imports, declarations, body string
		result                            Result
		reason, output                    string
	}{
		{
			name: "time zones", imports: `"time"`,
			body:   `c.Log(time.LoadLocation("Europe/Oslo")); _, err := time.LoadLocation("Europe/Olso"); c.Log(err)`,
			output: "Europe/Oslo <nil>\nunknown time zone Europe/Olso\n",
		},
		{
			name: "errors of os", imports: `"os"`,
			body: `_, err := c.ReadFile("/none"); _, also := c.Stat("/none"); c.Mkdir("/d")
				c.Log(os.IsNotExist(err), os.IsNotExist(also), os.IsExist(err), os.IsExist(c.Mkdir("/d")))`,
			output: "true true false true\n",
		},
		{
			name: "keys", imports: `"crypto/ecdsa"; "crypto/elliptic"; "crypto/rand"; "crypto/rsa"`,
			body:   `_, a := ecdsa.GenerateKey(elliptic.P256(), rand.Reader); _, b := rsa.GenerateKey(rand.Reader, 1024); c.Log(a, b)`,
			output: "<nil> <nil>\n",
		},
		{
			name: "the machine's authorities", imports: `"crypto/x509"; "errors"`,
			body: `_, err := (&x509.Certificate{Raw: []byte{1}}).Verify(x509.VerifyOptions{})
				c.Log(errors.As(err, new(x509.SystemRootsError)))`,
			output: "true\n",
		},
		{name: "random bytes", imports: `"crypto/rand"`, body: `c.Log(rand.Text() != rand.Text())`, output: "true\n"},
		{
			name: "zstd", imports: `"bytes"; "io"; "github.com/klauspost/compress/zstd"`,
			body: `var b bytes.Buffer; w, _ := zstd.NewWriter(&b); w.Write(make([]byte, 1<<20)); w.Close()
				r, _ := zstd.NewReader(&b); defer r.Close(); c.Log(io.Copy(io.Discard, r))`,
			output: "1048576 <nil>\n",
		},
		{
			name: "a large table", declarations: "var table = map[string]struct{ n int; list []int }{\n" + table.String() + "}",
			body: `c.Log(len(table), table["k19999"])`, output: "20000 {19999 [1 2]}\n",
		},
		{name: "log", imports: `"log"`, body: `log.SetFlags(log.Lshortfile); log.Println("a", 1)`, output: "a 1\n"},
		{
			name: "log.Fatal", imports: `"log"`, body: `defer func() { c.Log("deferred", recover()) }(); log.Fatalf("no %s", "way")`,
			result: Failed, reason: "no way", output: "no way\n",
		},
		{
			name: "Fatal in a goroutine", imports: `"log"`, body: `go log.Default().Fatalln("no", "way"); <-make(chan int)`,
			result: Failed, reason: "no way", output: "no way\n",
		},
		{
			name: "Fatal in init", imports: `"log"`, declarations: `func init() { log.Fatal("no way") }`,
			result: Broken, reason: "log.Fatal while initializing the script, before any event: no way", output: "no way\n",
		},
		{
			name: "log.Panic", imports: `"log"`, body: `log.Panic("no way")`,
			result: Panicked, reason: "no way", output: "no way\ntest.go:6: panic: no way\n\ttest.go:6: in Handle\n",
		},
	} {
		want := cmp.Or(tt.result, Succeeded)
		prog := compile(t, "//wake:on arrive /**\npackage main\nimport ( \"github.com/wakefs/wakefs/triggers/wake\"; "+
			tt.imports+" )\n"+tt.declarations+"\nfunc Handle(c *wake.Context, e wake.Event) error {\n"+tt.body+"\nreturn nil\n}\n")
		for range 2 { // the first call leaves nothing behind for the second
			out, err := pool.Invoke(t.Context(), prog, fileEvent, 1, prog.Spec.Budget, testhost.New(nil))
			if err != nil || out.Result != want || out.Reason != tt.reason || out.Output != tt.output {
				t.Errorf("%s: %v, %+v", tt.name, err, out)
			}
		}
	}
}
