package e2e

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestFetchingGuide(t *testing.T) {
	nas, erp := startSamba(t), startSFTP(t)
	nas.write("archive/scans/letter.pdf", "letter")
	nas.write("data/run-17/method.xml", "method")
	nas.write("data/run-17/signal.raw", "signal")
	n := startNode(t)
	saveFiles(t, n.dir, map[string]string{"erp.key": erp.secret})

	host, port, _ := net.SplitHostPort(erp.address)
	atOnce := "Quiet=0s --set When=2s"
	shell := shownAs(n.shell(), []string{
		"the password", serverPassword, "nas:445", nas.address, "lab-pc:445", nas.address,
		"erp.lan:22", erp.address, "-p 22 erp.lan", "-p " + port + " " + host, "User=erp", "User=root",
		"Quiet=10m", atOnce, "Quiet=30m", atOnce,
	}, nil)
	var section string
	followGuide(t, "FETCHING.md", n.dir, shell, func(b docBlock) {
		if b.section == "A partner" && section != b.section { // so that the functions come to rest
			n.ok("function", "remove", "fetch", "--yes")
			n.ok("function", "remove", "instrument", "--yes")
		}
		section = b.section
	})

	wantTaken(t, "the partner", erp.path("import"), "a.csv=17,ok\n")
	wantTaken(t, "the archive", nas.path("archive"), "scans/letter.pdf=letter")
	n.stop()
}

// TestModelServerRecipe pastes the recipe, with a server that is still loading at first.
func TestModelServerRecipe(t *testing.T) {
	var loaded atomic.Bool
	model := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !loaded.Swap(true) {
			http.Error(w, "loading", http.StatusServiceUnavailable)
			return
		}
		sound, _ := io.ReadAll(r.Body) // the transcript shows a failure
		_, _ = io.WriteString(w, strings.ToUpper(string(sound)))
	}))
	defer model.Close()

	n := startNode(t)
	shell := shownAs(n.shell(), []string{"gpu.lan:8080", model.Listener.Addr().String()}, nil)
	for _, b := range guideBlocks(t, "PROGRAMS.md") {
		if b.note == "model server" {
			t.Log(shell(b.text))
		}
	}
	n.write("calls/a b.wav", "hello")
	n.expect("transcripts/a b.txt", "HELLO")
	n.stop()
}
