package wrap

import (
	"strings"
	"testing"
)

func TestWarmIsTheDefaultForLargeLibraries(t *testing.T) {
	const pandas = "import pandas as pd\n"
	for name, tt := range map[string]struct {
		script string
		change func(*Options)
		want   bool
	}{
		"an import":       {script: pandas, want: true},
		"a list":          {script: "import os, sys, numpy\n", want: true},
		"a part":          {script: "from PIL.Image import open\n", want: true},
		"its own module":  {script: "import helper\n", want: true},
		"small libraries": {script: "import json, numpydoc # import numpy\n"},
		"in a function":   {script: "def f():\n    import numpy\n"},
		"--warm":          {"import json\n", func(o *Options) { o.Warm = true }, true},
		"--no-warm":       {pandas, func(o *Options) { o.NoWarm = true }, false},
		"a server":        {pandas, func(o *Options) { o.Servers = []string{"127.0.0.1:9"} }, false},
		"a variable":      {pandas, func(o *Options) { o.Env = []string{"IN={file}"} }, false},
	} {
		t.Run(name, func(t *testing.T) {
			project(t, map[string]string{"job": "#!/usr/bin/env python3\n" + tt.script, "helper.py": "import scipy.stats\n"})
			o := options("./job", "{file}")
			if tt.change != nil {
				tt.change(&o)
			}
			if source := compiled(t, o).Files["f.go"]; strings.Contains(source, "Warm:") != tt.want {
				t.Error(source)
			}
		})
	}
}
