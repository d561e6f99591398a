package command

import (
	"fmt"
	"strings"
	"testing"
)

func TestCodeFromTheInputIsNotLoaded(t *testing.T) {
	t.Parallel()
	const ok, loads, replaced = "<nil>", "it loads the code", "which it has changed"
	const useJSON = "python3 -c 'import json'"
	for _, tt := range []struct{ script, want string }{
		{"cp /in/a json.py; " + useJSON, loads},
		{"mv /in/a json.py; " + useJSON, loads},
		{"mkdir json; cp /in/a json/__init__.py; " + useJSON, loads},
		{"mkdir work; cd work; cp /in/a json.py; " + useJSON, loads},
		{"cd /out; cp /in/a json.py; " + useJSON, loads},
		{`python3 -c 'import shutil; shutil.copy("/in/a", "csv.py"); import importlib; importlib.invalidate_caches(); import csv'`, loads},
		{"cp /in/a helper.sh; sh helper.sh", replaced},
		{"cp /in/a json.py; cp json.py /out/; cksum json.py; tar -cf /out/all.tar json.py", ok},
		{`cp /in/a /out/json.py; python3 -c 'import json; open("/out/json.py").read()'`, ok},
		{"cp /in/a other.py; " + useJSON, ok},
		{"echo >early.py; cat /in/a >/out/a; python3 early.py", ok},
		{"n=$(wc </in/a); echo >own.py; python3 own.py", ok},
	} {
		w := keptWorld(t, map[string]string{"/in/a": "print('sent')\n", "/out/b": "", "/.function/helper.sh": "true"})
		spec := w.handling(tt.script, "/in/a")
		w.Write("/.function/record", `at "~/" "/home/ada"`+"\n"+`own "./own.py"`)
		if out, _, err := w.run(spec); !strings.Contains(fmt.Sprint(err), tt.want) || strings.Contains(out, "sent") || err == nil && strings.Contains(out, "Error") {
			t.Errorf("%s: %v\n%s", tt.script, err, out)
		}
	}
}
