package diagnosis

import "github.com/wakefs/wakefs/fs/node/admin"

// checkOwnProblems reports the problems for which a function has said that it needs a person. It
// leaves out their texts, which are as private as the function's errors.
func (d *diagnosis) checkOwnProblems(f *admin.Function) {
	for _, p := range f.Problems {
		what := "function " + f.Name + " needs a person for its problem \"" + p.Name + "\""
		e := d.add(admin.WarningFunctionProblem, "", what, "to see what it says, run", "function", "show", f.Name)
		e.about(f.Name).about(p.Name).Function = f.Name
	}
}
