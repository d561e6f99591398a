package diagnosis

import "github.com/wakefs/wakefs/fs/node/admin"

// WarmRemarks names the functions whose last calls should have started warm, and have not. They are
// only slower, so they need no attention.
func WarmRemarks(f Facts) []admin.Problem {
	d := diagnosis{Facts: f}
	for _, function := range f.Functions {
		if function.Pace != nil && function.Pace.Cold != "" {
			what := "function " + function.Name + " is not warm, because " + function.Pace.Cold
			d.add(admin.RemarkNotWarm, "", what, "its calls are only slower; for their times, run", "function", "logs", function.Name).
				Function = function.Name
		}
	}
	return d.found
}
