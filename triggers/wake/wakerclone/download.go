package wakerclone

import (
	"errors"
	"maps"
)

// Download copies files of the server into a folder of wakefs, which must exist.
func (r *Remote) Download(folder string, names []string, to string) (Failures, error) {
	failed, broken, err := r.download(folder, names, to)
	if err != nil || len(broken) == 0 {
		return failed, err
	}

	// The server may have had a short outage.
	again, _, err := r.download(folder, broken, to)
	if err != nil {
		return nil, err
	}
	for _, name := range broken {
		delete(failed, name)
	}
	maps.Copy(failed, again)
	return failed, nil
}

// download makes one attempt, and also returns the files whose connections have broken. After its
// header, HTTP can report a damaged file only in that way. So a broken connection is the failure of
// its file if the server still responds.
func (r *Remote) download(folder string, names []string, to string) (failed Failures, broken []string, err error) {
	res, failed, err := r.runOn(folder, names, "copy", "--no-check-dest", r.at(folder), to)
	if e, ok := errors.AsType[*serverError](err); ok && e.cause == causeOutage && res != nil {
		broken = r.blameOutage(folder, res, failed)
	}
	if len(broken) > 0 {
		_, _, err = r.Lookup(folder, broken)
	}
	if err != nil {
		return nil, nil, err
	}

	res.confirm(failed, "Copied")
	return failed, broken, nil
}

// blameOutage gives each error of a command to the file that it names, and returns the files whose
// errors look like an outage.
func (r *Remote) blameOutage(folder string, res *output, failed Failures) (broken []string) {
	for _, entry := range res.log {
		if !entry.isError() || failed[entry.Object] != ErrPassedOver {
			continue
		}

		failed[entry.Object] = errors.New(entry.Msg)
		if r.explain(folder, entry).cause == causeOutage {
			broken = append(broken, entry.Object)
		}
	}
	return broken
}
