package cli

import (
	"fmt"
	"io"
	"maps"
	"regexp"
	"strings"

	"github.com/wakefs/wakefs/triggers/script"
)

// readyRule matches the line of a rule with ready, as samples, starters and wrappers have it.
var readyRule = regexp.MustCompile(`(?m)^//wake:on ready\b.*$`)

// addNeeds adds //wake:needs to the script among the files of a new function. If its rule takes all
// names, it also excludes the needed files, which would wait for mates of their own.
func addNeeds(name string, files map[string]string, needs []string, takesAll bool) error {
	if len(needs) == 0 {
		return nil
	}
	main := name + ".go"
	rule := readyRule.FindString(files[main])
	if rule == "" {
		return usagef("--needs goes with a rule that has ready, and this sample has none; start from another")
	}

	names := strings.ReplaceAll(strings.Join(needs, " "), "\n", " ")
	files[main] = strings.Replace(files[main], rule, rule+"\n//wake:needs "+names, 1)
	spec, err := specOfNew(name, files)
	if err != nil {
		return usagef("--needs: the function would be refused: %w", err)
	}

	if takesAll {
		files[main] = strings.Replace(files[main], rule, rule+exclusionsOf(spec.Needs), 1)
	}
	return nil
}

// adviseSettle says how to avoid a call between the files of a delivery that is sent again.
func adviseSettle(out io.Writer, needs []string, settles bool, how string) {
	names := strings.Join(needs, " ")
	if !settles && (strings.Contains(names, "{stem}") || strings.Contains(names, "{name}")) {
		fmt.Fprintf(out, "if files are sent again, it runs after each of them; for one call when all have come, add %s\n", how)
	}
}

// exclusionsOf returns the words that keep a rule from matching the needed files.
func exclusionsOf(needs []string) (words string) {
	wildcards := strings.NewReplacer("{stem}", "*", "{name}", "*")
	for _, need := range needs {
		if glob := wildcards.Replace(need); strings.Trim(glob, "*./") != "" {
			words += " !" + script.QuotePath("/**/"+glob)
		}
	}
	return words
}

// specOfNew returns the settings of a new function, whose parameters may still lack values.
func specOfNew(name string, files map[string]string) (*script.Spec, error) {
	own := maps.Clone(files)
	delete(own, name+"_test.go")

	own, err := script.WithPlaceholders(name, own)
	if err != nil {
		return nil, err
	}
	return script.Parse(name, own)
}
