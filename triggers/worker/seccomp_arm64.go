package worker

// archRules returns the rules for system calls specific to this architecture.
func archRules() []rule { return nil }

// largeFileFlag is the kernel's O_LARGEFILE, which code that was translated from C passes.
const largeFileFlag = 0x20000

// archCompiledRules returns the part of compiledRules that is specific to this architecture.
func archCompiledRules() []rule { return nil }
