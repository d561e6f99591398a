package worker

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/wakefs/wakefs/triggers/command"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Programs holds the programs that scripts may run on a node, and what these see of the machine.
type Programs struct{ policy *command.Policy }

// AllowPrograms returns the Programs that allow the given ones, each NAME or NAME=FILE. Besides the
// system's directories they can read paths. An error names the flag that is wrong.
func AllowPrograms(programs, paths []string) (*Programs, error) {
	policy, err := command.NewPolicy(programs, paths)
	if err != nil {
		return nil, err
	}
	return &Programs{policy}, nil
}

// Sandbox says what else the sandbox of a program can have, if its script asks for it.
type Sandbox struct {
	Loopback bool   // a loopback network, which TCP needs too
	Files    bool   // a program that is kept in the file system, or a compiled function
	Scratch  string // a /tmp below this directory; empty for none
}

// Allow sets what the sandbox can have. It must be called before p is used.
func (p *Programs) Allow(s Sandbox) { p.policy.Extras = command.Extras(s) }

// CompareHome makes the log name the files of a home folder that a command line has looked for in
// vain. It is for a trial on the user's own machine, and must be called before p is used.
func (p *Programs) CompareHome(home string) { p.policy.Home = home }

// AllowDeclared lets scripts declare programs, each NAME=FILE, and paths of the machine. Only the
// scripts that declare them get them. paths has the target of each, without symbolic links, and
// a path is withheld while it leads elsewhere. A path that is in users is only for the functions of
// those users and of root. It must be called before p is used.
func (p *Programs) AllowDeclared(programs []string, paths map[string]string, users map[string][]uint32) error {
	return p.policy.AllowDeclared(command.Declared{Programs: programs, Paths: paths, Users: users})
}

func (s Sandbox) grants() (list []Grant) {
	if s.Loopback {
		list = append(list, Grant{Kind: GrantLoopback})
	}
	if s.Files {
		list = append(list, Grant{Kind: GrantFiles})
	}
	if s.Scratch != "" {
		list = append(list, Grant{Kind: GrantScratch})
	}
	return list
}

// Exposure returns the path through which programs could read some of dir, or "" if there is none.
// It returns ErrPathHangs if it cannot tell.
func (p *Programs) Exposure(dir string) (string, error) { return p.policy.Exposes(dir) }

// CheckProgram returns why a script that declares paths could not start an allowed program, which
// is NAME or NAME=FILE, or nil.
func (p *Programs) CheckProgram(program string, paths []string) error {
	return p.policy.CheckProgram(program, paths)
}

// CheckPath returns why programs could not read a path that their script declares, or nil.
func (p *Programs) CheckPath(at string) error { return p.policy.CheckDeclared(at) }

// ProgramStatus says whether a Pool can run programs.
type ProgramStatus struct {
	Allowed []string         // sorted
	Missing map[string]error // those among them that cannot be started, and why
	Extras  []Grant          // what the sandbox can have
	// Files and Paths have what scripts may declare, each with the error that makes it unusable, or
	// nil. The keys of Files are NAME=FILE.
	Files, Paths map[string]error
	Layers       []string // of their sandbox
	Lacks        []string // layers that the machine does not provide, each with its consequence
	Err          error    // why the sandbox does not work
}

// launcher starts the programs of a Pool.
type launcher struct {
	command.Launcher
	noCgroup error // why there is no cgroup

	test sandboxTest
}

func newLauncher(o *Options, s *spawner) *launcher {
	l := &launcher{Launcher: command.Launcher{Policy: new(command.Policy), Kept: new(command.Kept), Images: o.Images, Spawn: s.start}}
	if o.Programs != nil {
		l.Policy = o.Programs.policy
	}
	l.noCgroup = errors.New("none is used")
	if o.OwnCgroup { // even without programs: it cannot be adopted once workers run in it
		if g, err := command.AdoptCgroup(); err == nil {
			l.Cgroup, l.noCgroup = g, nil
		} else {
			l.noCgroup = err
		}
	}
	return l
}

// SetPrograms replaces Options.Programs for the calls that start from now on.
func (p *Pool) SetPrograms(programs *Programs) {
	last := p.launcher.Load()
	next := &launcher{Launcher: last.Launcher, noCgroup: last.noCgroup}
	next.Policy = programs.policy
	p.launcher.Store(next)
	next.Kept.Clear()
}

// ProgramStatus tests the sandbox for programs if any is allowed, and looks for each.
func (p *Pool) ProgramStatus() ProgramStatus {
	l := p.launcher.Load()
	st := ProgramStatus{Allowed: l.Policy.Names(), Missing: map[string]error{}}
	if !l.Policy.AllowsAny() {
		return st
	}
	st.Extras = Sandbox(l.Policy.Extras).grants()
	for _, name := range st.Allowed {
		if _, err := l.Policy.Find(name); err != nil {
			st.Missing[name] = err
		}
	}
	st.Files = l.Policy.ProgramFiles()
	st.Paths = l.Policy.Paths()
	st.Layers, st.Err = l.test.result(l.Probe, l.Policy.CheckShared)
	if st.Err != nil {
		return st
	}
	if !slices.Contains(st.Layers, layerLandlock) {
		st.Lacks = append(st.Lacks, "landlock (the kernel has none)")
	}
	if l.noCgroup != nil {
		st.Lacks = append(st.Lacks, fmt.Sprintf("cgroup (%v, so CPU and memory are sampled)", l.noCgroup))
	}
	return st
}

// Runnable returns the grants for the programs that scripts can run now, and for their sandbox.
func (p *Pool) Runnable() (gs Grants) {
	st, policy := p.ProgramStatus(), p.launcher.Load().Policy
	if st.Err != nil {
		return Grants{SandboxFailure: st.Err.Error()}
	}

	for _, name := range st.Allowed {
		if st.Missing[name] == nil {
			gs.Add(Grant{Kind: GrantProgram, Name: name})
		}
	}
	gs.Add(st.Extras...)
	if policy.Files {
		gs.Add(buildGrants()...)
	}

	for _, program := range slices.Sorted(maps.Keys(st.Files)) {
		name, file, _ := strings.Cut(program, "=")
		grant := Grant{Kind: GrantProgramFile, Name: name, File: file}
		gs.List = append(gs.List, Granted{Grant: grant, Failure: textOf(st.Files[program])})
	}
	for _, at := range slices.Sorted(maps.Keys(st.Paths)) {
		g := Granted{Grant: Grant{Kind: GrantPath, Name: at}, Failure: textOf(st.Paths[at])}
		g.Users, g.Restricted = policy.UsersOf(at)
		gs.List = append(gs.List, g)
	}
	return gs
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// programs are those that one invocation runs, one after the other. They share its budget with the
// worker. The invocation's goroutine starts and waits for them, and the monitor watches them.
type programs struct {
	launcher *launcher
	left     func() command.Limits // returns what the worker has left of the budget
	changed  func()                // see command.Call
	failed   bool                  // the last one has; only for the invocation's goroutine

	mu      sync.Mutex // a leaf lock
	current *command.Process
	past    command.Usage // of those that have ended
}

func (ps *programs) start(spec *command.Spec, call command.Call) error {
	call.Limits, call.Changed = ps.left(), ps.changed
	call.Limits.CPU -= ps.usage().CPU
	p, err := ps.launcher.Start(spec, call)
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.current = p
	return err
}

// running returns the program that has been started and not waited for, or nil.
func (ps *programs) running() *command.Process {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.current
}

func (ps *programs) wait() (wake.Exit, error) {
	exit, err := ps.running().Wait()
	ps.failed = exit.Code != 0
	total := ps.usage()
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.current, ps.past = nil, total
	return exit, err
}

// usage returns the memory of the running program, and the times and peak of all.
func (ps *programs) usage() command.Usage {
	ps.mu.Lock()
	p, u := ps.current, ps.past
	ps.mu.Unlock()
	if p == nil {
		return u
	}
	now := p.Usage()
	now.CPU, now.Starved, now.Peak = now.CPU+u.CPU, now.Starved+u.Starved, max(now.Peak, u.Peak)
	return now
}
