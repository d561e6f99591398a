package model

// programKinds are the commands of the mounts, run by a user's function in its sandbox.
func programKinds() (kinds []kind) {
	for _, k := range commands {
		if k.inSandbox {
			kinds = append(kinds, kind{"program: " + k.name, 1, func(c *chooser) []step {
				cmd := k.choose(c)
				return []step{inProgram(c.userFor(cmd.paths[0]), cmd)}
			}})
		}
	}
	return kinds
}

func inProgram(u *user, cmd command) step {
	if cmd.readOnly {
		cmd.line = "exec 2>/dev/null; " + cmd.line // the sandbox may refuse at a later system call
	}
	return step{text: sh("call %s run /$W %s", u.name, cmd.line), take: func(w *world) error {
		product := func() (outcome, error) { return w.call(u, "run", w.abs("."), cmd.line) }
		return w.actInCall(cmd, product, w.onTwin(w.asFunction(u), cmd.line))
	}}
}
