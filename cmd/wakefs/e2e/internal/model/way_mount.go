package model

import (
	"fmt"
	"path"
	"strings"
)

// A command is a line of shell that runs in the top of the world. $OTHER is that folder in the
// other mount.
type command struct {
	line     string
	paths    []string // that it uses; the user is chosen for the first
	cause    cause
	readOnly bool
	// moves is set if it moves or links its first path to the second, which a quota may turn into a
	// copy or refuse.
	moves bool
}

// A commandKind is something that programs do with files.
type commandKind struct {
	name   string
	weight int
	// inSandbox is set if a function's program can do it too.
	inSandbox bool
	choose    func(*chooser) command
}

// on returns a command that has the paths as its arguments.
func on(format string, paths ...string) command {
	args := make([]any, len(paths))
	for i, p := range paths {
		args[i] = p
	}
	return command{line: sh(format, args...), paths: paths}
}

func (c command) thatReads() command {
	c.readOnly = true
	return c
}

func (c command) thatMoves() command {
	c.moves = true
	return c
}

func (c command) that(cause cause) command {
	c.cause = cause
	return c
}

// writing returns a command that first prints new data.
func (c *chooser) writing(format string, paths ...string) command {
	cmd := on(format, paths...)
	cmd.line = c.data().print() + " " + cmd.line
	return cmd
}

var commands = []commandKind{
	{"read", 4, true, func(c *chooser) command { return on("cat %s", c.file()).thatReads() }},
	{"read and go on", 1, true, func(c *chooser) command {
		return on("cat %s; status=$?; echo next; exit $status", c.file()).thatReads()
	}},
	{"list", 2, true, func(c *chooser) command { return on("ls -A %s", c.folder()).thatReads() }},
	{"find", 2, false, func(c *chooser) command {
		return on(`find %s -printf '%%p %%M %%U:%%G %%l\n'`, c.folder()).thatReads()
	}},
	{"read attributes", 1, false, func(c *chooser) command {
		return on("getfacl -n %[1]s; getfattr -n user.tag %[1]s", c.anything()).thatReads()
	}},
	{"lock", 1, false, func(c *chooser) command {
		how := oneOf(c, "-s", "-x")
		return on(`test -f %[1]s && flock `+how+` %[1]s flock -n -s "$OTHER"/%[1]s true`, c.file()).thatReads()
	}},

	{"write", 8, true, func(c *chooser) command { return c.writing(">%s", c.fileName()).that(overwrites) }},
	{"append", 2, true, func(c *chooser) command { return c.writing(">>%s", c.file()) }},
	{"write in place", 1, true, func(c *chooser) command { return c.writing("1<>%s", c.file()) }},
	{"truncate", 1, true, func(c *chooser) command { return on("truncate -c -s '<5' %s", c.file()) }},
	{"save by rename", 3, false, func(c *chooser) command { return c.saveByRename(c.file()) }},
	{"save with a backup file", 2, false, func(c *chooser) command {
		return c.saveWithBackup(c.existing((*entry).isFile))
	}},
	{"write as rsync does", 2, true, func(c *chooser) command {
		p := c.fileName()
		temporary := path.Join(path.Dir(p), "."+path.Base(p)+".x8Kd2Z")
		return c.writing(">%[2]s && touch -d 2011-11-11 %[2]s && mv -fT %[2]s %[1]s", p, temporary)
	}},

	{"mkdir", 4, true, func(c *chooser) command { return on("mkdir %s", c.folderName()) }},
	{"rm", 3, true, func(c *chooser) command { return on("rm -f %s", c.file()).that(deletes) }},
	{"rm -rf", 1, true, removeTree},
	{"mv", 4, true, func(c *chooser) command {
		p := c.anything()
		return on("mv -fT %s %s", p, c.nameFor(p)).thatMoves()
	}},
	{"ln", 2, true, func(c *chooser) command { return on("ln -T %s %s", c.file(), c.fileName()).thatMoves() }},
	// No target has "..", so no link leads out of the world, wherever it is moved.
	{"ln -s", 2, true, func(c *chooser) command {
		target := c.anything()
		dir := oneOf(c, append(above(target), ".")...)
		name := oneOf(c, fileNames...)
		if c.tree[target].isDir() {
			name = oneOf(c, folderNames...)
		}
		return on("ln -sT %[2]s %[1]s", path.Join(dir, name), strings.TrimPrefix(target, dir+"/"))
	}},
	{"cp", 2, true, func(c *chooser) command { return on("cp -T %s %s", c.file(), c.fileName()) }},
	{"cp -a", 2, false, func(c *chooser) command { return copyTree(c, "cp -aT") }},
	{"cp -al", 2, false, func(c *chooser) command { return copyTree(c, "cp -alT").thatMoves() }},

	{"chmod", 7, false, func(c *chooser) command {
		p := c.anything()
		if c.tree[p].isDir() {
			return on("chmod "+oneOf(c, folderModes...)+" %s", p)
		}
		return on("chmod "+oneOf(c, fileModes...)+" %s", p)
	}},
	{"chown", 2, false, func(c *chooser) command {
		u := oneOf(c, users...)
		owner := oneOf(c, fmt.Sprint(u.uid), fmt.Sprint(":", team), fmt.Sprint(":", u.gid))
		return on("chown -h "+owner+" %s", c.anything())
	}},
	{"setfacl", 3, false, func(c *chooser) command { return on("setfacl -m "+c.aclEntry()+" %s", c.anything()) }},
	{"setfacl -d", 2, false, func(c *chooser) command { return on("setfacl -dm "+c.aclEntry()+" %s", c.folder()) }},
	{"setfattr", 2, false, func(c *chooser) command {
		return on("setfattr -n user.tag -v "+c.data().tag+" %s", c.anything())
	}},
	{"touch", 1, true, func(c *chooser) command { return on("touch -c -d 2001-02-03 %s", c.anything()) }},
}

func (c *chooser) saveByRename(p string) command {
	return on("sed -i s/v/"+c.data().tag+"v/ %s", p).that(overwrites)
}

// saveWithBackup saves as vim does.
func (c *chooser) saveWithBackup(p string) command {
	cmd := on("mv -T %[1]s %[1]s~ && ", p)
	cmd.line += c.data().to(p) + sh(" && chmod --reference %[1]s~ %[1]s && rm %[1]s~", p)
	return cmd
}

func removeTree(c *chooser) command { return on("rm -rf %s", c.folder()).that(deletes) }

// copyTree copies to a free name outside the source. Otherwise the result would depend on the order
// of the entries in a folder.
func copyTree(c *chooser, cp string) command {
	from := c.anything()
	if c.crowded() {
		from = c.file()
	}
	to := c.nameFor(from)
	if within(to, from) || c.tree.hasLinkOn(to) {
		return command{}
	}
	return on("test ! -e %[2]s && "+cp+" %[1]s %[2]s", from, to)
}

func (c *chooser) aclEntry() string {
	who := oneOf(c, fmt.Sprint("u:", oneOf(c, users...).uid), fmt.Sprint("g:", team))
	return who + ":" + oneOf(c, "-", "r", "rX", "rwX", "rwX")
}

func mountKinds() []kind {
	kinds := []kind{{"mount: remove a folder and make it again", 2, func(c *chooser) []step {
		cmd := removeTree(c)
		u := c.userFor(cmd.paths[0])
		return []step{c.onMount(u, cmd), c.onMount(u, on("mkdir %s", cmd.paths[0]))}
	}}}
	for _, k := range commands {
		kinds = append(kinds, kind{"mount: " + k.name, 2 * k.weight, func(c *chooser) []step {
			cmd := k.choose(c)
			if cmd.line == "" {
				return nil
			}
			return []step{c.onMount(c.userFor(cmd.paths[0]), cmd)}
		}})
	}
	return kinds
}

// onMount returns the step that runs a command on one of the mounts.
func (c *chooser) onMount(u *user, cmd command) step {
	mount := c.IntN(2)
	return step{text: sh("on %s %s %s", mount+1, u.name, cmd.line), take: func(w *world) error {
		product := func() (outcome, error) { return u.shell(w.top(mount), cmd.line, "OTHER="+w.top(1-mount)) }
		if cmd.moves && w.crossesQuota(cmd.paths[0], cmd.paths[1]) {
			return w.moveAcrossQuota(product, w.onTwin(u, cmd.line))
		}
		return w.act(action{
			product: product, twin: w.onTwin(u, cmd.line), cause: cmd.cause, readOnly: cmd.readOnly, sameErrors: true,
		})
	}}
}
