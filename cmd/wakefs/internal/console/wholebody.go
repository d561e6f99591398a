package console

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
)

// A link stores a body as it comes, and as a whole file. So it refuses a request whose headers say
// that the body is something else, and a body that differs from its digest.

// wholeFile returns a body that is checked against the headers of its request, or of its part of a
// form. size is -1 if it is unknown. For trailer, see checkDigests.
func wholeFile(h http.Header, trailer *http.Header, body io.Reader, size int64) (io.Reader, error) {
	if err := checkPlain(h, size); err != nil {
		return nil, err
	}
	return checkDigests(h, trailer, body)
}

// checkPlain returns an error if a body is a part of its content, or is encoded.
func checkPlain(h http.Header, size int64) error {
	whole := fmt.Sprintf("bytes 0-%d/%d", size-1, size) // as from `curl -C -`
	if part := h.Get("Content-Range"); part != "" && part != whole {
		return invalid("a link cannot resume an upload, or take a part of a file; send the whole file, without Content-Range")
	}

	for _, name := range []string{"Content-Encoding", "Content-Transfer-Encoding"} {
		for _, encoding := range splitList(h.Values(name)...) {
			if !slices.Contains([]string{"identity", "binary", "8bit", "7bit"}, strings.ToLower(encoding)) {
				return unsupported("a link decodes nothing; send the file as it is, without " + name)
			}
		}
	}
	return nil
}

// checkPut returns an error if the body of a PUT is not meant as a file.
func checkPut(r *http.Request) error {
	if strings.HasPrefix(strings.ToLower(r.Header.Get("Content-Type")), "multipart/form-data") {
		return unsupported("this is a form, and not a file; send the file with `curl -T FILE LINK/`")
	}

	// The first message of NTLM comes with an empty body, which would take the file's name.
	if r.ContentLength == 0 && strings.HasPrefix(r.Header.Get("Authorization"), "NTLM TlRMTVNTUAAB") {
		return invalid("a link needs no login; send the file without --ntlm")
	}
	return nil
}

func unsupported(text string) error {
	return refusal{http.StatusUnsupportedMediaType, errors.New(text)}
}

// splitList returns the elements of a header that is a list.
func splitList(lines ...string) (list []string) {
	for element := range strings.SplitSeq(strings.Join(lines, ","), ",") {
		if trimmed := strings.TrimSpace(element); trimmed != "" {
			list = append(list, trimmed)
		}
	}
	return list
}
