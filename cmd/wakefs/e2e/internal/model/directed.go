package model

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// RunDirected takes the steps that no seed can, because they concern the whole file system or need
// a large file. No seed may run meanwhile.
func (m *Model) RunDirected() (failures []*Failure) {
	part := data{20000, "part"}
	for _, steps := range [][]step{
		{limitRoot(part.size * 3 / 2), s3Begin(ada, "f", part), s3Complete(ada, "f")},
		{downloadWhileWritten("download")},
		{downloadWhileWritten("zip")},
	} {
		for i := range steps {
			steps[i].kind = "a directed step"
		}
		f := m.newWorld(0, testkit.Patience).run(once(steps))
		if f != nil {
			failures = append(failures, f)
		}
	}
	return failures
}

// limitRoot gives / a quota with room for so many bytes, until the world ends. The judges do not
// know it, so nothing may be refused.
func limitRoot(room int) step {
	text := sh("wakefs quota / $(($(find $M1 -type f -printf '%%s+')%s))B", room)
	return step{text: text, take: func(w *world) error {
		_, err := w.wakefs("quota", "/", "1TiB")
		if err != nil {
			return err
		}
		w.cleanups = append(w.cleanups, func() error {
			_, err := w.wakefs("quota", "/", "--remove")
			return err
		})
		request := admin.QuotaRequest{Path: []byte("/")}
		list, err := admin.Call[[]admin.Quota](context.Background(), w.node, "quota", request)
		if err == nil {
			_, err = w.wakefs("quota", "/", fmt.Sprint(list[0].Bytes+int64(room), "B"))
		}
		return err
	}}
}

// downloadWhileWritten writes a file again after the console has sent its beginning. The download
// must break off or end as it began. The file lies beside the world, and no buffer holds its hole.
func downloadWhileWritten(route string) step {
	writing := func(text string) string {
		return sh("mkdir -p $W-big && cd $W-big && echo %[1]s >f && truncate -s 64M f && echo %[1]s >>f", text)
	}
	first, second := writing("first version"), writing("other version")
	text := sh("at_root root %s; curl -sb $T/cookie-root $WEB/%s/$W-big/f | ", first, route) +
		sh("{ head -c 1000; at_root root %s; cat; } | grep -ao '..... version'", second)
	return step{text: text, take: func(w *world) error {
		write := func(line string) error {
			got, err := root.shell(w.Mounts[0], line, "W="+w.name)
			if err == nil && !got.ok {
				err = fmt.Errorf("%s %v", line, got)
			}
			return err
		}
		err := write(first)
		if err != nil {
			return err
		}
		res, err := w.accounts[root].browser.Get("http://" + w.Console + "/" + route + w.abs(".") + "-big/f")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		_, err = io.CopyN(io.Discard, res.Body, 1000)
		err = errors.Join(err, write(second))
		if err != nil {
			return err
		}
		rest, err := io.ReadAll(res.Body)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err == nil && (res.StatusCode != http.StatusOK || !bytes.Contains(rest, []byte("first version"))) {
			err = faultf("objects: a download has two versions", "/%s: %s", route, res.Status)
		}
		return err
	}}
}
