package terminal

import (
	"path"
	"slices"
)

// SystemPaths are the parts of the machine that every program can read. They are globs, and need
// not match. Those in /etc are what Debian's builds of common programs need to start.
var SystemPaths = []string{
	"/usr", "/bin", "/sbin", "/lib", "/lib64", "/sys/devices/system/cpu", "/var/cache/fontconfig",
	"/etc/ld.so.cache", "/etc/alternatives", "/etc/fonts", "/etc/ImageMagick-*", "/etc/libreoffice",
	"/etc/papersize", "/etc/mime.types", "/etc/java-*", "/etc/perl", "/var/lib/ghostscript", "/etc/R",
	"/etc/texmf", "/var/lib/texmf", "/etc/ghostscript", "/etc/groff", "/etc/matplotlibrc", "/etc/xml",
}

// Certificates are where the machine keeps the authorities that it trusts. On Red Hat's systems,
// the first has links into the others, which also hold the settings of TLS.
var Certificates = []string{
	"/etc/ssl/certs", "/etc/pki/ca-trust", "/etc/pki/tls/certs", "/etc/pki/tls/cert.pem",
	"/etc/pki/tls/openssl.cnf", "/etc/crypto-policies",
}

// IsSystemPath reports whether each program has a path of the machine. One that may connect to
// servers has the certificates too.
func IsSystemPath(p string, hasServers bool) bool {
	globs := SystemPaths
	if hasServers {
		globs = slices.Concat(globs, Certificates)
	}

	for ; p != path.Dir(p); p = path.Dir(p) {
		if slices.ContainsFunc(globs, func(glob string) bool { return matches(glob, p) }) {
			return true
		}
	}
	return false
}
