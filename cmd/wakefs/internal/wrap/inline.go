package wrap

import (
	"path"
	"regexp"
	"strings"
)

// A language says where a program takes code among its arguments. The first four fields are regular
// expressions for whole words, and an empty one matches none.
type language struct {
	programs string
	code     string // the options whose value is code
	valued   string // the other options that take a value
	file     string // those among them that name the code's file
	operands operandRule
	safeForm string
}

// An operandRule says what the arguments are that belong to no option.
type operandRule int

const (
	operandIsScript  operandRule = iota // all after it is for that script
	firstIsCode                         // unless an option has given the code
	laterOnesAreCode                    // the first is a database
	operandsAreData
)

const shells = `(ba|da|z|k|a)?sh`

var languages = []language{
	{programs: shells, code: `-[a-z]*c[a-z]*`, valued: `[-+][a-z]*[oO]`, safeForm: shellForm},
	{programs: pythons, code: `-[A-Za-z]?c`, valued: `-[WX]`, safeForm: `python3 -c 'import sys; print(sys.argv[1])' {file}`},
	{
		programs: `node(js)?`, code: `-[ep]+|--eval|--print`, valued: `-r|--require|--import|--input-type`,
		safeForm: `node -e 'console.log(process.argv[1])' {file}`,
	},
	{programs: `R|Rscript`, code: `-e`, safeForm: `Rscript -e 'print(commandArgs(TRUE)[1])' {file}`},
	{programs: `perl`, code: `-[0-9alnpw]*[eE]`, valued: `-I`, safeForm: `perl -e 'print $ARGV[0]' {file}`},
	{programs: `ruby`, code: `-[alnpw]*e`, valued: `-[Ir]`, safeForm: `ruby -e 'puts ARGV[0]' {file}`},
	{programs: `php`, code: `-r`, valued: `-d`, safeForm: `php -r 'echo $argv[1];' {file}`},
	{
		programs: `[gm]?awk`, code: `-e|--source`, valued: `-[Fvfi]`, file: `-f.*|--file.*`, operands: firstIsCode,
		safeForm: `awk -v name={name} '{ print name, $0 }' {file}`,
	},
	{
		programs: `sed`, code: `-[nEr]*e|--expression`, valued: `-[nEr]*f`, file: `-[nEr]*f|--file.*`, operands: firstIsCode,
		safeForm: `awk -v name={name} '{ sub(/NAME/, name); print }' {file}`,
	},
	{
		programs: `jq`, valued: `--indent|-L`, file: `-[a-z]*f|--from-file`, operands: firstIsCode,
		safeForm: `jq --arg name {name} '.source = $name' {file}`,
	},
	{
		programs: `sqlite3|duckdb`, code: `-cmd|-c`, valued: `-separator|-init|-nullvalue`, operands: laterOnesAreCode,
		safeForm: `sh -c 'sqlite3 "$2" ".import --csv /dev/stdin t" < "$1"' sh {file} {out}/all.db`,
	},
	{
		programs: `psql|mysql|mariadb`, code: `-[ce]|--command|--execute`, operands: operandsAreData,
		safeForm: `sh -c 'psql -c "copy t from stdin csv" < "$1"' sh {file}`,
	},
}

func is(pattern, word string) bool {
	return pattern != "" && regexp.MustCompile(`^(?s:`+pattern+`)$`).MatchString(word)
}

// launchers are the programs that run another command among their arguments.
const launchers = `env|timeout|time|nice|ionice|nohup|stdbuf|flock|xargs|find|busybox|xvfb-run|uv|poetry|conda`

// inlineCode returns the language of each word that is code, by its index.
func inlineCode(command []string) map[int]*language { return codeIn(command, false) }

// codeIn is inlineCode. mayLaunch says that any program may be a launcher.
func codeIn(command []string, mayLaunch bool) map[int]*language {
	found := map[int]*language{}
	for start, word := range command {
		for i := range languages {
			if l := &languages[i]; is(l.programs, path.Base(word)) {
				l.findCode(command, start+1, found)
				return found
			}
		}
		if !mayLaunch && !is(launchers, path.Base(command[0])) {
			break
		}
	}
	return found
}

func (l *language) findCode(command []string, first int, found map[int]*language) {
	hasFile := false
	codeFollows := false
	operands := 0
	for i := first; i < len(command); i++ {
		word := command[i]
		hasFile = hasFile || is(l.file, word)
		switch {
		case is(l.code, word):
			codeFollows = true
		case is(l.valued, word):
			i++
		case is(`--(arg|argjson|slurpfile|rawfile)`, word): // of jq
			i += 2
		case l.code != "" && is(`(`+l.code+`).*\W.*`, word): // joined to its option
			found[i] = l
		case strings.HasPrefix(word, "-") && !(codeFollows && braces.MatchString(word)):
		case codeFollows:
			found[i] = l
			codeFollows = false
		case l.operands == operandIsScript:
			return
		default:
			operands++
			isFirstCode := l.operands == firstIsCode && !hasFile && len(found) == 0
			if isFirstCode || l.operands == laterOnesAreCode && operands > 1 {
				found[i] = l
			}
		}
	}
}
