package waketest

import "os"

// Load makes files of the test's folder available as the function's own, as //wake:files does in a
// cluster. See wake.Context.File.
func (w *World) Load(names ...string) {
	w.tb.Helper()
	for _, name := range names {
		data, err := os.ReadFile(name)
		if err != nil {
			w.tb.Fatal(err)
		}
		w.Write(w.File(name), string(data))
	}
}
