package worker

import "golang.org/x/sys/unix"

const auditArch = unix.AUDIT_ARCH_AARCH64

// archRules returns the rules for system calls specific to this architecture.
func archRules() []rule { return nil }
