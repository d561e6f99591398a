package api

import (
	"context"
	"encoding/json"
	"io"

	"github.com/wakefs/wakefs/fs"
)

// jsonCall turns a typed function into a handler of JSON requests and responses.
func jsonCall[Q, A any](f func(context.Context, Q) (A, error)) call {
	return func(ctx context.Context, req []byte) ([]byte, error) {
		var q Q
		if len(req) > 0 {
			if err := json.Unmarshal(req, &q); err != nil {
				return nil, fs.E("call", fs.KindInvalid, "", err)
			}
		}
		a, err := f(ctx, q)
		if err != nil {
			return nil, err
		}
		return json.Marshal(a)
	}
}

func writeLine(w io.Writer, v any) error {
	b, err := json.Marshal(v)
	if err == nil {
		_, err = w.Write(append(b, '\n'))
	}
	return err
}
