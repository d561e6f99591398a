package worker

import "regexp"

// compiledAdvice has the errors of libraries that try to use the machine, and what to do instead.
// The errors of package wake are worded differently, and the node explains those.
var compiledAdvice = []struct{ pattern, advice string }{
	{
		`socket: operation not permitted`,
		"a compiled function reaches servers only through its node: give the library wakenet.Client(c) or " +
			"wakenet.NewDialer(c), and the dialer's LookupHost if it resolves names itself",
	},
	{
		`disk I/O error \(6410\)`, // SQLITE_IOERR_GETTEMPPATH
		"SQLite has no folder for temporary files here: run `PRAGMA temp_store=memory` first",
	},
	{
		`x509: failed to load system roots`,
		"a compiled function has no certificates of the machine: set RootCAs in the library's tls.Config, " +
			"or import golang.org/x/crypto/x509roots/fallback",
	},
	{
		`(fork/exec \S+|mkdir \S+|pipe2?): operation not permitted|executable file not found|` +
			`open .+: no such file or directory|(open|stat) /tmp\S*: permission denied|` +
			`\$HOME (is|are) not? defined|nor \$HOME are defined`,
		"a compiled function and its libraries have no files or programs of the machine: " +
			"use c.Open and c.Command, and give libraries readers and writers",
	},
}

// adviseCompiled returns what to add to the error of a compiled function, or "".
func adviseCompiled(reason string) string {
	for _, a := range compiledAdvice {
		if regexp.MustCompile(a.pattern).MatchString(reason) {
			return "; " + a.advice
		}
	}
	return ""
}
