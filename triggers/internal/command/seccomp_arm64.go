package command

import "golang.org/x/sys/unix"

const auditArch = unix.AUDIT_ARCH_AARCH64

// archCalls lists the older forms of allowedCalls that this architecture still has.
var archCalls []uint32
