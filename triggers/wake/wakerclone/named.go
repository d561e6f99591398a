package wakerclone

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"
)

// runEach runs a command for some files of a folder, and returns why it has failed for any of them.
// Only a message that begins with done counts as a success: rclone passes over a missing file in
// silence.
func (r *Remote) runEach(folder string, names []string, done string, args ...string) (Failures, error) {
	res, failed, err := r.runOn(folder, names, args...)
	if err != nil {
		return nil, err
	}

	res.confirm(failed, done)
	return failed, nil
}

// confirm removes each file from failed that has no error, and a message that begins with done.
func (o *output) confirm(failed Failures, done string) {
	for _, entry := range o.log {
		if failed[entry.Object] == ErrPassedOver && strings.HasPrefix(entry.Msg, done) {
			delete(failed, entry.Object)
		}
	}
}

// runOn runs a command for the named files. Each name for which it has no error has ErrPassedOver.
//
// rclone first asks for all the files, which spares it large listings. But one error there ends the
// command, and makes 1.60 hang if two more names follow. Nothing has changed by then, so the
// command is repeated with listings, in which an error costs only its folder.
func (r *Remote) runOn(folder string, names []string, args ...string) (*output, Failures, error) {
	failed := r.unhandled(names)
	valid := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return failed[name] != ErrPassedOver })
	if len(valid) == 0 {
		return &output{}, failed, nil
	}
	if err := r.tryLogin(folder); err != nil {
		return nil, nil, err
	}

	args = append(args, "--files-from-raw", "-")
	res, err := r.runWith(valid, timeToAsk(len(valid)), "rclone", append(slices.Clone(args), "--no-traverse")...)
	if err == nil {
		err = r.blame(folder, res, failed)
	}
	switch {
	case errors.Is(err, errNotBegun):
	case !mayConcernOneFile(res, err):
		return res, failed, err
	case len(valid) == 1 && r.reached:
		failed[valid[0]] = err
		return res, failed, nil
	}

	if res, err = r.runWith(valid, 0, "rclone", args...); err != nil {
		return nil, nil, err
	}
	res.listed = true
	return res, failed, r.blame(folder, res, failed)
}

// unhandled gives each valid name ErrPassedOver.
func (r *Remote) unhandled(names []string) Failures {
	failed := Failures{}
	for _, name := range names {
		failed[name] = cmp.Or(r.server.CheckName(name), ErrPassedOver)
	}
	return failed
}

// timeToAsk is how long rclone may take to ask for some files, or 0 if it cannot hang in that.
func timeToAsk(files int) time.Duration {
	if files <= 2 {
		return 0
	}
	return 15*time.Second + time.Duration(files)*200*time.Millisecond
}

// mayConcernOneFile reports whether a command has failed between its login and its first file.
func mayConcernOneFile(res *output, err error) bool {
	e, ok := errors.AsType[*serverError](err)
	if !ok || res == nil || (e.cause != causeOther && e.cause != causeDenied) {
		return false
	}
	return res.counters == counters{} && !res.mentions("Failed to create file system")
}

// tryLogin logs in once where rclone would try a wrong password for each file: at the top of a
// share, or of a WebDAV server.
func (r *Remote) tryLogin(folder string) error {
	isTop := !strings.Contains(strings.Trim(folder, "/"), "/")
	if r.reached || !isTop || (r.server.Kind != "smb" && r.server.Kind != "webdav") {
		return nil
	}

	_, err := r.Folders(path.Join(folder, ".wakefs-none"))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}

// blame gives each error of a command to the file that it names, or to the files in the folder that
// it names. It returns an error if the command has failed as a whole.
func (r *Remote) blame(folder string, res *output, failed Failures) error {
	below := map[string][]string{}
	for name := range failed {
		for p := name; failed[name] == ErrPassedOver && p != "."; p = path.Dir(p) {
			below[p] = append(below[p], name)
		}
	}

	blamed := false
	for _, entry := range res.log {
		if !entry.isError() || below[entry.Object] == nil {
			continue
		}
		reason, err := r.reasonForPath(folder, entry)
		if err != nil {
			return err
		}

		blamed = true
		for _, name := range below[entry.Object] {
			if failed[name] == ErrPassedOver {
				failed[name] = reason
			}
		}
	}
	if !blamed {
		return r.failure(folder, res)
	}
	r.reached = true
	return nil
}

// reasonForPath returns why the path of a message has failed, or an error if all paths would.
func (r *Remote) reasonForPath(folder string, entry logEntry) (reason, err error) {
	if busyText.MatchString(entry.reason()) {
		return ErrBusy, nil
	}
	e := r.explain(folder, entry)
	if e.concernsAll() {
		return nil, e
	}
	return &serverError{e.cause, entry.Msg}, nil
}
