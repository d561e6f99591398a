package maketest

import (
	"fmt"
	"testing"
)

// TestInstallLeavesServicesAlone installs a package that would start and enable its service.
func TestInstallLeavesServicesAlone(t *testing.T) {
	const links = "etc/rc2.d/K01new\netc/rc2.d/S01old\netc/systemd/system/a.wants/old.service\n"
	for name, c := range map[string]struct {
		prepare string
		code    int
		want    string
	}{
		"no policy":  {":", 0, "0\n" + links},
		"own policy": {"echo own >usr/sbin/policy-rc.d", 0, "0\n" + links + "usr/sbin/policy-rc.d:own\n"},
		"failure":    {":", 100, "100\n" + links},
	} {
		m := newMachine(t, "find", "comm", "mv", "rm", "chmod", "mkdir", "ln")
		m.install("apt-get", fmt.Sprintf(`[ $1 = install ] || exit 0
			usr/sbin/policy-rc.d new start
			[ $? = 101 ] || echo started >&2
			ln -s x etc/rc2.d/S01new
			ln -s x etc/systemd/system/a.wants/new.service
			exit %d`, c.code))

		out, err := m.run(fmt.Sprintf(`cd %s || exit
			mkdir -p usr/sbin etc/rc2.d etc/systemd/system/a.wants
			ln -s x etc/rc2.d/S01old
			ln -s x etc/systemd/system/a.wants/old.service
			%s
			DPKG_ROOT=$PWD "$OLDPWD/.ci/install" new
			echo $?
			{ find etc -type l; grep -r . usr; } | sort`, t.TempDir(), c.prepare))
		if err != nil || out != c.want {
			t.Errorf("%s: %v:\n%s\nwant:\n%s", name, err, out, c.want)
		}
	}
}
