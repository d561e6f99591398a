package command

import (
	"fmt"
	"os"
	"regexp"
	"strings"
)

// Ubuntu 24.04 and later deny an ordinary user the use of a user namespace, unless the program has
// an AppArmor profile that allows it.

// AdviseUser says how an ordinary user gets the right to build a sandbox.
func AdviseUser() string {
	binary, err := os.Executable()
	if err != nil || !appArmorRestricts("/proc") {
		return "run wakefs as root, or allow its user to open /dev/fuse and to mount in a user namespace"
	}
	return "AppArmor denies wakefs a user namespace: run `" + appArmorCommand(binary) + "`, and start wakefs again"
}

// appArmorRestricts reports whether the restriction applies to this process. A file that cannot be
// read belongs to a feature that the kernel lacks.
func appArmorRestricts(proc string) bool {
	setting, _ := os.ReadFile(proc + "/sys/kernel/apparmor_restrict_unprivileged_userns")
	profile, _ := os.ReadFile(proc + "/self/attr/apparmor/current")

	hasProfile := strings.Contains(string(profile), " (unconfined)")
	return strings.TrimSpace(string(setting)) == "1" && !hasProfile
}

// needsQuoting matches a character that may have a meaning for the shell or for AppArmor.
var needsQuoting = regexp.MustCompile(`[^\w/.-]`)

// appArmorCommand returns the shell command that stores and loads a profile for a binary. The
// profile confines nothing; cmd/wakefs/dist/usr.bin.wakefs is that of the package.
func appArmorCommand(binary string) string {
	pattern := needsQuoting.ReplaceAllStringFunc(binary, func(char string) string {
		return strings.Repeat("?", len(char)) // each stands for one byte
	})
	name := strings.NewReplacer("/", ".", "?", "_").Replace(strings.TrimLeft(pattern, "/."))

	profile := fmt.Sprintf("abi <abi/4.0>, profile %s %s flags=(unconfined) { userns, }", name, pattern)
	return fmt.Sprintf("echo '%s' | sudo tee /etc/apparmor.d/%s && sudo apparmor_parser -r /etc/apparmor.d/%[2]s",
		profile, name)
}
