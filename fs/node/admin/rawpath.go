package admin

import "encoding/base64"

// A RawPath is a path that may have any bytes. JSON has it in base64, like a []byte.
type RawPath string

// MarshalText implements encoding.TextMarshaler.
func (p RawPath) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, []byte(p)), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *RawPath) UnmarshalText(text []byte) error {
	path, err := base64.StdEncoding.AppendDecode(nil, text)
	*p = RawPath(path)
	return err
}
