//go:build sim

package node

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/wake"
)

// TestPipelines sends deliveries through functions that have no directive for their order:
//
//	unpack   /zips/D           → /parts/D/N.p, and the marker /parts/D/done
//	convert  /parts/D/N.p      → /mid/D/N.p
//	polish   /mid/D/N.p        → /out/D/N.p
//	sum      the marker        → a line with the results of its parts
//	gather   the quiet /out/D  → a line with the results in that folder
//	peek     /ask/D            → a line with the result of the first part
//
// Deliveries are sent again with more, fewer and bad parts, amid failovers, passes and undos. The
// judge is a model that runs the stages in order: each committed line must be the model's for a
// version without a bad part, and the last line that for the last version.
func TestPipelines(t *testing.T) {
	count := uint64(20)
	if testkit.Race {
		count = 1
	}
	simulateSeeds(t, 1, count, "WAKEFS_SEEDS", "pipelines", func(s *simulation) { newWorkshop(s).runPipelines() })
}

// A consignment is one version of a delivery. Each of its files has this value as its content.
type consignment struct {
	version, parts int
	badPart        int
	failsAt        string // the function that cannot handle that part, or "none"
	rejects        bool
}

func (x consignment) String() string {
	return fmt.Sprintf("%d %d %d %s %t", x.version, x.parts, x.badPart, x.failsAt, x.rejects)
}

func readConsignment(c *wake.Context, name string) (x consignment, err error) {
	text, err := c.ReadText(name)
	if err == nil {
		_, err = fmt.Sscan(text, &x.version, &x.parts, &x.badPart, &x.failsAt, &x.rejects)
	}
	return x, err
}

// summary is the model.
func (x consignment) summary() string { return strings.Repeat(fmt.Sprint(x.version, " "), x.parts) }

func partName(folder, delivery string, n int) string {
	return fmt.Sprintf("/%s/%s/%d.p", folder, delivery, n)
}

func (w *workshop) runPipelines() {
	w.handler = w.handleStage
	stopWatchdog := w.spawn(w.watchdog)
	w.startCluster()

	o := operator{w.simulation, split(w.rng)}
	w.onAnyMachine(o.rng, func(p *process) {
		for _, dir := range []string{"/zips", "/ask"} {
			_, err := p.files.MkdirAll(p.ctx, &fs.Cred{}, dir, 0o777)
			w.must("creating "+dir, errors.Join(err, syncAll(p.ctx, p.files)))
		}
	})
	sources := w.saveStages(o.rng)
	w.awaitIdle(o)

	sent := make([][]consignment, 3)
	for i := range sent {
		w.startClients(1, func(rng *rand.Rand) { sent[i] = w.sendVersions(rng, fmt.Sprint("d", i)) })
	}
	polish := sources["polish"]
	w.startClients(1, func(rng *rand.Rand) { w.repeatStages(rng, sources) })
	w.startClients(1, w.interruptLeaders)
	w.clients.Wait()
	w.awaitIdle(o)

	for i := range sent {
		w.judgeSummaries(fmt.Sprint("d", i), sent[i])
		if sources["polish"] == polish { // an undo takes results away, and only a unit waits for those
			w.judgePeek(fmt.Sprint("d", i), sent[i])
		}
	}
	for _, x := range slices.Backward(w.allMachines()) {
		x.stop()
	}
	w.background.Wait()
	stopWatchdog()
	w.passed = true
}

// saveStages saves the functions, of which some are confined. It returns their scripts.
func (w *workshop) saveStages(rng *rand.Rand) map[string]string {
	sources := make(map[string]string)
	save := func(name, reads, writes string, directives ...string) {
		directives = append(directives, pick(rng, "concurrency 1", "concurrency 3", "order trigger"))
		if rng.IntN(2) == 0 {
			directives = append(directives, "allow read "+reads, "allow write "+writes)
		}
		sources[name] = w.saveScript(rng, name, directives...)
	}
	save("unpack", "/zips", "/parts", "on ready /zips/*")
	save("convert", "/parts", "/mid", "on ready /parts/*/*.p", "attempts 4")
	save("polish", "/mid", "/out", "on ready /mid/*/*.p", "attempts 4")
	save("gather", "/out", "/state/gather", "on ready /out/*/", "settle 20ms")
	save("peek", "/ask /out", "/state/peek", "on ready /ask/*")
	save("sum", "/parts /out", "/state/sum", "on ready /parts/*/done", "needs .")
	return sources
}

func (w *workshop) handleStage(c *wake.Context, e wake.Event) (err error) {
	w.callsMu.Lock()
	rng := split(w.callsRNG)
	w.callsMu.Unlock()

	w.logf("%s is called for %s", c.Trigger(), e.Path)
	dawdle(rng)
	switch delivery := path.Base(path.Dir(e.Path)); c.Trigger() {
	case "unpack":
		err = unpackConsignment(rng, c, e)
	case "convert":
		err = passOn(c, e, path.Join("/mid", delivery, e.Name))
	case "polish":
		err = passOn(c, e, path.Join("/out", delivery, e.Name))
	case "sum":
		parts, _ := c.Glob(path.Dir(e.Path) + "/*.p")
		err = logResults(rng, c, delivery, len(parts))
	case "gather":
		err = logResults(rng, c, e.Name, 0)
	case "peek":
		err = logResults(rng, c, e.Name, 1)
	}
	if err != nil {
		return err
	}
	return stumble(rng, c)
}

func unpackConsignment(rng *rand.Rand, c *wake.Context, e wake.Event) error {
	x, err := readConsignment(c, e.Path)
	if err != nil {
		return err
	}

	folder := "/parts/" + e.Name
	earlier, err := c.Glob(folder + "/*.p")
	for _, part := range earlier[min(len(earlier), pick(rng, 0, x.parts)):] {
		err = errors.Join(err, c.Remove(part))
	}
	for n := range x.parts {
		err = errors.Join(err, c.WriteFile(partName("parts", e.Name, n), []byte(x.String())))
	}
	return errors.Join(err, c.WriteFile(folder+"/done", []byte(x.String())))
}

func passOn(c *wake.Context, e wake.Event, result string) error {
	x, err := readConsignment(c, e.Path)
	isBad := x.failsAt == c.Trigger() && e.Name == fmt.Sprint(x.badPart, ".p")
	switch {
	case err != nil:
		return err
	case isBad && x.rejects:
		return c.Reject(e, "it is bad")
	case isBad:
		return errors.New("it is bad")
	}
	return c.WriteFile(result, []byte(x.String()))
}

// logResults logs the versions of so many results or, with 0, of as many as the first announces.
// Like a careless function, it leaves out what it cannot read.
func logResults(rng *rand.Rand, c *wake.Context, delivery string, count int) error {
	line := ""
	for n := 0; n < max(count, 1); n++ {
		if x, err := readConsignment(c, partName("out", delivery, n)); err == nil {
			line += fmt.Sprint(x.version, " ")
			if count == 0 {
				count = x.parts
			}
		}
		dawdle(rng)
	}
	return addLine(c, "/state/"+c.Trigger()+"/"+delivery+".log", line)
}

// sendVersions sends a delivery several times, at last without a bad part, and then asks for it.
func (w *workshop) sendVersions(rng *rand.Rand, delivery string) (sent []consignment) {
	for version, last := 1, 1+rng.IntN(4); version <= last; version++ {
		x := consignment{version: version, parts: 1 + rng.IntN(5), failsAt: "none"}
		if version < last && rng.IntN(2) == 0 {
			x.badPart, x.failsAt, x.rejects = rng.IntN(x.parts), pick(rng, "convert", "polish"), rng.IntN(2) == 0
		}
		time.Sleep(upTo(rng, pick(rng, time.Millisecond, busyTime/4, busyTime)))
		w.put(rng, "/zips/"+delivery, x.String())
		w.logf("%s is sent as %v", delivery, x)
		sent = append(sent, x)

		if x.failsAt != "none" && rng.IntN(2) == 0 {
			w.awaitBlame(split(rng), delivery, x)
		}
	}

	if _, exists := w.readAnywhere(rng, partName("out", delivery, 0)); exists {
		w.put(rng, "/ask/"+delivery, "?")
	}
	return sent
}

func (w *workshop) readAnywhere(rng *rand.Rand, name string) (content []byte, exists bool) {
	w.onAnyMachine(rng, func(p *process) {
		var err error
		content, err = readFile(p.ctx, p.files, name)
		exists = err == nil
	})
	return content, exists
}

// awaitBlame returns when the event of "sum" names the bad part.
func (w *workshop) awaitBlame(rng *rand.Rand, delivery string, x consignment) {
	bad := partName(map[string]string{"convert": "parts", "polish": "mid"}[x.failsAt], delivery, x.badPart)
	w.until("sum waits for "+bad, func() error {
		list, _ := ask[admin.Waiting](operator{w.simulation, rng}, string(admin.ListWaiting), admin.WaitingRequest{Trigger: "sum"})
		for _, inv := range list.Invocations {
			if inv.Wait.Cause == "failed-stage" && inv.Wait.Path == bad {
				return nil
			}
		}
		return fmt.Errorf("it has %+v", list)
	})
}

// repeatStages runs passes over the parts, and undoes a function's calls to make them again.
func (w *workshop) repeatStages(rng *rand.Rand, sources map[string]string) {
	o := operator{w.simulation, split(rng)}
	for range rng.IntN(4) {
		time.Sleep(upTo(rng, busyTime))
		pass := pick(rng, admin.RunRequest{Trigger: "convert", Over: "/parts/*/*.p"}, admin.RunRequest{Trigger: "sum", Over: "/parts/*/done"})
		name, undoes := pick(rng, "sum", "polish"), rng.IntN(2) == 0
		undone := versionOf(name, sources[name])
		if undoes {
			sources[name] += "// corrected\n"
			w.put(rng, "/triggers/"+name+".go", sources[name])
		}

		w.until("a stage is repeated", func() error {
			p := o.anyNode(o.rng)
			switch {
			case p == nil:
				return errors.New("no node is running")
			case !undoes:
				return runFunction(p, pass)
			}

			socket := admin.Dial(admin.Socket(p.dir))
			defer socket.Close()
			q := admin.UndoRequest{Trigger: name, Version: undone, Again: true}
			return admin.Undo.Each(p.ctx, socket, q, func(admin.UndoReport) error { return nil })
		})
	}
}

func (w *workshop) judgeSummaries(delivery string, sent []consignment) {
	last := sent[len(sent)-1]
	for _, function := range []string{"sum", "gather"} {
		log, _ := w.read("/state/" + function + "/" + delivery + ".log")
		lines := strings.Split(strings.TrimSuffix(log, "\n"), "\n")
		for _, line := range lines {
			if !slices.ContainsFunc(sent, func(x consignment) bool { return x.failsAt == "none" && x.summary() == line }) {
				w.fatalf("%s of %s has the versions %q, which is no whole delivery of %v", function, delivery, line, sent)
			}
		}
		if lines[len(lines)-1] != last.summary() {
			w.fatalf("%s of %s ends with the versions %q after %v", function, delivery, lines, sent)
		}
	}
}

func (w *workshop) judgePeek(delivery string, sent []consignment) {
	last := sent[len(sent)-1]
	if got, asked := w.read("/state/peek/" + delivery + ".log"); asked && got != fmt.Sprint(last.version, " \n") {
		w.fatalf("peek has read version %q of %s after %v", got, delivery, sent)
	}
}
