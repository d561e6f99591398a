package wait

import "github.com/wakefs/wakefs/fs"

// ForSpace returns the Reason of an event whose call a full disk has refused with err.
func ForSpace(err error) Reason {
	for {
		e, ok := err.(*fs.Error)
		if !ok || e.Err == nil {
			return Reason{Cause: Space, Detail: err.Error()}
		}
		err = e.Err // the operation and the kind add nothing to the sentence
	}
}
