package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/holder"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// A durable watch has one holder, and the cluster waits for as long as it takes to hear that the
// holder's processes have ended. So a holder is two processes: a supervisor, and its child, which
// does the work. If either is killed, the other ends the command's processes and releases the hold.
// If both are, a successor on this machine finds the holder.Proof. One elsewhere needs a person.

// A hold is this process's claim to a durable watch.
type hold struct {
	proof     holder.Proof
	client    funcapi.WatchHolder
	isClaimed bool   // the cluster may name this client as the holder
	isUnsure  bool   // a claim has had no response, and may yet take effect
	behind    string // the ID of the holder for which it stands by
}

// proofVariable has the directory of the proof, in the environment of a supervisor's child.
const proofVariable = "WAKEFS_WATCH_PROOF"

// runDurable runs either process of a holder.
func (w *watcher) runDurable(ctx context.Context) error {
	dir, isChild := os.LookupEnv(proofVariable)
	if !isChild {
		return w.supervise(ctx)
	}
	if err := os.Unsetenv(proofVariable); err != nil { // the command may run a watch of its own
		return err
	}

	host, _ := os.Hostname() // it only helps a person
	w.hold.proof = holder.Proof{Dir: dir, ID: os.Getenv(holder.Variable)}
	w.hold.client = funcapi.WatchHolder{ID: w.hold.proof.ID, Host: host, PID: os.Getppid()}
	return w.run(ctx)
}

// proofDirs returns the places for proofs, best first. The watches of one machine share the
// directory through which they reach the cluster, even from different containers.
func (w *watcher) proofDirs() []string {
	switch {
	case w.at.Addr != "":
		return []string{w.at.StateDir(), os.TempDir()}
	case through != nil:
		return []string{through.config().StateDir(), os.TempDir()}
	}
	return []string{dataDir, os.TempDir()}
}

func (w *watcher) newProof() (p holder.Proof, err error) {
	if w.at.Addr != "" {
		_ = os.MkdirAll(w.at.StateDir(), 0o700) // else the next directory is tried
	} else if err := findNode(); err != nil {
		return p, err
	}

	var errs []error
	for _, dir := range w.proofDirs() {
		if p, err = holder.NewProof(dir); err == nil {
			return p, nil
		}
		errs = append(errs, err)
	}
	return p, fmt.Errorf("a durable watch needs a lock file; set TMPDIR to a writable folder: %w", errors.Join(errs...))
}

// supervise runs the same command line as a child, and exits as the child does.
func (w *watcher) supervise(ctx context.Context) (err error) {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	family, err := holder.Adopt()
	if err != nil {
		return err
	}
	if w.hold.proof, err = w.newProof(); err != nil {
		return err
	}

	env := environWith(proofVariable+"="+w.hold.proof.Dir, holder.Variable+"="+w.hold.proof.ID)
	runtime.LockOSThread() // the child is told when this thread ends
	if err := family.StartWorker(self, os.Args, env); err != nil {
		return errors.Join(fmt.Errorf("cannot start %s: %w", self, err), w.hold.proof.Remove())
	}
	status, stopped := family.Wait(ctx)
	ctx = context.WithoutCancel(ctx)
	if stopped != nil {
		family.Terminate()
		status, _ = family.Wait(ctx) // ctx does not end
	}

	if w.hold.proof.Exists() { // the hold may last, and no process may keep a successor from it
		if err := family.End(); err != nil {
			return err
		}
	}
	if status.Exited() {
		os.Exit(status.ExitStatus()) // it has said why
	}

	ctx, cancel := context.WithTimeout(ctx, lastRequestTimeout)
	defer cancel()
	w.at.Token = "" // the child has spent it
	w.hold.isClaimed = true
	w.release(ctx)
	switch {
	case status.Signal() == syscall.SIGPIPE: // as under `| head`
		os.Exit(128 + int(syscall.SIGPIPE))
	case stopped != nil: // before it could handle signals
		return nil
	}
	return fmt.Errorf("the watch has ended, and so has its command: signal: %v", status.Signal())
}

// environWith returns this process's environment with some variables set, each as NAME=VALUE.
func environWith(set ...string) []string {
	env := os.Environ()
	for _, v := range set {
		name, _, _ := strings.Cut(v, "=")
		env = slices.DeleteFunc(env, func(old string) bool { return strings.HasPrefix(old, name+"=") })
	}
	return append(env, set...)
}

func (w *watcher) sendAsHolder(ctx context.Context, q funcapi.WatchRequest) (watchAnswer, error) {
	got, err := callFor(ctx, w, admin.HoldWatch,
		funcapi.WatchHoldRequest{WatchRequest: q, Client: w.hold.client, Failed: w.failed})
	return watchAnswer{got.WatchHold, w.localMount(string(got.Mount))}, err
}

// standBy takes the hold if it is free or its holder has ended. Otherwise it pauses.
func (w *watcher) standBy(ctx context.Context, other funcapi.WatchHolder) error {
	proof, isLocal := w.proofOf(other)
	if other.ID == "" || (isLocal && proof.HasEnded()) {
		return w.take(ctx, proof)
	}

	if w.hold.behind != other.ID {
		w.hold.behind = other.ID
		advice := fmt.Sprintf("If it was killed with its command, or its machine is gone, run `%s`.", w.commandLine("release"))
		if left, _ := proof.Processes(); isLocal && len(left) > 0 { // they only help a person
			advice = fmt.Sprintf("Its processes are %v.", left)
		}
		w.say("%s, so this one stands by. %s", heldText(w.q.Name, other), advice)
	}
	return fs.Sleep(ctx, watchRetry)
}

func heldText(name string, h funcapi.WatchHolder) string {
	return fmt.Sprintf("process %d on %s has held the watch %s since %s",
		h.PID, readable(h.Host), readable(name), h.Since.Local().Format(time.DateTime))
}

func (w *watcher) proofOf(other funcapi.WatchHolder) (p holder.Proof, isLocal bool) {
	for _, dir := range w.proofDirs() {
		p = holder.Proof{Dir: dir, ID: other.ID}
		if p.Exists() {
			return p, true
		}
	}
	return p, false
}

// take asks for the hold, in place of a holder that has ended, if there is one. The next response
// shows whether another watch was quicker.
func (w *watcher) take(ctx context.Context, ended holder.Proof) error {
	q := funcapi.WatchHoldRequest{WatchRequest: w.q, Client: w.hold.client, Take: true, Replaces: ended.ID}
	q.Busy = true

	w.hold.isClaimed = true
	a, err := callFor(ctx, w, admin.HoldWatch, q)
	if err != nil {
		w.hold.isUnsure = true
		return err
	}

	_ = ended.Remove() // it is empty, and no longer needed
	if a.Holder.ID == w.hold.proof.ID && w.hold.behind != "" {
		w.hold.behind = ""
		w.say("this watch now holds %s", readable(w.q.Name))
	}
	return nil
}

// release ends the hold, if there is one. The processes of the commands must have ended.
func (w *watcher) release(ctx context.Context) {
	if w.hold.isClaimed {
		q := funcapi.WatchReleaseRequest{Name: w.q.Name, Holder: w.hold.proof.ID}
		if _, err := callFor(ctx, w, admin.ReleaseWatch, q); err != nil {
			w.say("cannot report that the watch has ended: %v. The next one on this machine takes over by itself; "+
				"for one elsewhere, run `%s`.", err, w.commandLine("release"))
			return
		}
	}
	if !w.hold.isUnsure {
		_ = w.hold.proof.Remove() // it is empty, and no longer needed
	}
}
