package script

import (
	"regexp"
	"sync"
)

// IsNamedAsLog reports whether a path ends like run.log, log.txt or logs/today.
func IsNamedAsLog(path string) bool { return logPath().MatchString(path) }

var logPath = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)(/logs?/[^/]*|[^a-z]log(s|file)?([^a-z/][^/]*)?)$`)
})
