//go:build sim

package node

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

const accountantSteps = 16

// An accountant changes the files in folders of her own, without waiting for their calls, and
// records the fate of each invoice (sim_jobs_books_test.go).
type accountant struct {
	*books
	rng      *rand.Rand
	in, away string
	serial   int

	folders []string // below in and away
	names   map[string]*invoiceFile
	trash   map[string]deletion // by path, while an undo would bring the file back
}

// An invoiceFile is the model of an inode.
type invoiceFile struct{ *invoice }

type deletion struct {
	file   *invoiceFile
	before time.Time
}

func (b *books) newAccountant(rng *rand.Rand, n int) *accountant {
	a := &accountant{
		books: b, rng: rng, in: fmt.Sprint(booksIn, "/", n), away: fmt.Sprint(booksAway, "/", n),
		names: make(map[string]*invoiceFile), trash: make(map[string]deletion),
	}
	a.mkdir(a.in)
	a.mkdir(a.away)
	return a
}

func (a *accountant) work() {
	for range 2 {
		a.folders = append(a.folders, a.newName(a.in))
		a.mkdir(a.folders[len(a.folders)-1])
	}

	send := func() { a.create(a.freeName()) }
	for range accountantSteps {
		if len(a.names) == 0 {
			send()
		}
		pick(a.rng, send, send, a.overwrite, a.overwrite, a.replace, a.rename, a.rename, a.renameOnto,
			a.renameFolder, a.link, a.remove, a.restore, a.restore)()
		if a.rng.IntN(2) == 0 {
			dawdle(a.rng)
		}
	}
}

func isInBooks(name string) bool { return strings.HasPrefix(name, booksIn+"/") }

func (a *accountant) newName(dir string) string {
	a.serial++
	return fmt.Sprint(dir, "/n", a.serial)
}

// freeName returns a path without a file, mostly within the rule. An earlier file may have had it.
func (a *accountant) freeName() string {
	dir := pick(a.rng, a.in, a.away, a.folders[0], a.folders[0], a.folders[1])
	if name := dir + "/" + pick(a.rng, "a", "b"); a.names[name] == nil {
		return name
	}
	return a.newName(dir)
}

func (a *accountant) anyName() string { return pick(a.rng, slices.Sorted(maps.Keys(a.names))...) }

func (a *accountant) do(what string, change func(p *process) error) {
	a.w.logf("in the books: %s", what)
	a.w.onAnyMachine(a.rng, func(p *process) {
		a.w.must(what, change(p))
		a.w.must(what, syncAll(p.ctx, p.files))
	})
}

func (a *accountant) mkdir(dir string) {
	a.do("making "+dir, func(p *process) error {
		_, err := p.files.MkdirAll(p.ctx, &fs.Cred{}, dir, 0o777)
		return err
	})
}

func (a *accountant) move(from, to string) {
	a.do("moving "+from+" to "+to, func(p *process) error { return rename(p.ctx, p.files, from, to) })
}

// write gives a path a new content, in two halves.
func (a *accountant) write(name string) *invoice {
	i := a.newInvoice()
	a.do(fmt.Sprint("writing ", i, " to ", name), func(p *process) error {
		a.w.openFile(a.rng, p, name, overwriting).writeHalves(a.rng, i.content[:4], i.content[4:])
		return nil
	})
	return i
}

// namesOf returns how many names a file has, and how many of them are within the rule.
func (a *accountant) namesOf(f *invoiceFile) (all, within int) {
	for name, other := range a.names {
		if other == f {
			all++
			if isInBooks(name) {
				within++
			}
		}
	}
	return all, within
}

// bind records that a path has a file now.
func (a *accountant) bind(name string, f *invoiceFile) {
	old := a.names[name]
	a.names[name] = f
	delete(a.trash, name)
	a.noteArrival(f)
	if old != nil {
		a.noteLeaving(old, wasOverwritten)
	}
}

func (a *accountant) noteArrival(f *invoiceFile) {
	if _, within := a.namesOf(f); within > 0 {
		f.arrived, f.fate = true, isPresent
	}
}

// noteLeaving records why a file has lost a name, if that was its last within the rule. A person
// who deletes the file altogether has dealt with it.
func (a *accountant) noteLeaving(f *invoiceFile, why fate) {
	all, within := a.namesOf(f)
	if within == 0 && f.fate == isPresent || all == 0 && why == wasDeleted {
		f.fate = why
	}
}

func (a *accountant) create(name string) { a.bind(name, &invoiceFile{a.write(name)}) }

// overwrite writes into a file, as cp does.
func (a *accountant) overwrite() {
	name := a.anyName()
	f := a.names[name]
	if f.fate == isPresent {
		f.fate = wasOverwritten
	}
	f.invoice = a.write(name)
	a.noteArrival(f)
}

// replace puts a new file in the place of another, as rsync does.
func (a *accountant) replace() {
	name := a.anyName()
	f := &invoiceFile{a.write(name + ".part")}
	a.move(name+".part", name)
	a.bind(name, f)
}

func (a *accountant) rename() { a.renameTo(a.freeName()) }

func (a *accountant) renameOnto() { a.renameTo(a.anyName()) }

func (a *accountant) renameTo(to string) {
	from := a.anyName()
	f := a.names[from]
	if a.names[to] == f {
		return
	}

	a.move(from, to)
	delete(a.names, from)
	a.bind(to, f)
	a.noteLeaving(f, wasMovedAway)
}

// renameFolder renames a folder within the rule, out of it, or back.
func (a *accountant) renameFolder() {
	n := a.rng.IntN(len(a.folders))
	from, to := a.folders[n], path.Join(pick(a.rng, a.in, a.in, a.away), fmt.Sprint(pick(a.rng, "may", "june"), n))
	if from == to {
		return
	}

	a.move(from, to)
	a.folders[n] = to
	maps.DeleteFunc(a.trash, func(name string, _ deletion) bool { return path.Dir(name) == from })
	for _, name := range slices.Sorted(maps.Keys(a.names)) {
		if f := a.names[name]; path.Dir(name) == from {
			delete(a.names, name)
			a.bind(to+"/"+path.Base(name), f)
			a.noteLeaving(f, wasMovedAway)
		}
	}
}

func (a *accountant) link() {
	from, to := a.anyName(), a.freeName()
	a.do("linking "+from+" as "+to, func(p *process) error {
		file, err := p.files.Resolve(p.ctx, from, false)
		if err != nil {
			return err
		}
		dir, name, err := p.files.Parent(p.ctx, to)
		if err == nil {
			_, err = p.files.Link(p.ctx, &fs.Cred{}, file.Ino, dir.Ino, name)
		}
		return err
	})
	a.bind(to, a.names[from])
}

func (a *accountant) remove() {
	name := a.anyName()
	f := a.names[name]
	time.Sleep(time.Microsecond) // so that an undo takes back nothing earlier
	before := time.Now()
	a.do("deleting "+name, func(p *process) error {
		dir, base, err := p.files.Parent(p.ctx, name)
		if err == nil {
			rm := &fs.Cred{Process: fs.UnknownProcess} // the trash does not keep a process's scratch files
			_, err = p.files.Unlink(p.ctx, rm, dir.Ino, base, false)
		}
		return err
	})

	delete(a.names, name)
	a.noteLeaving(f, wasDeleted)
	if all, _ := a.namesOf(f); all == 0 {
		a.trash[name] = deletion{f, before}
	}
}

// restore brings a file back from the trash, with `wakefs undo`.
func (a *accountant) restore() {
	if len(a.trash) == 0 {
		a.remove()
		return
	}

	name := pick(a.rng, slices.Sorted(maps.Keys(a.trash))...)
	gone, rng := a.trash[name], split(a.rng)
	a.w.logf("in the books: restoring %s", name)
	a.w.until(name+" is restored", func() error {
		p := a.w.anyNode(rng)
		if p == nil {
			return errors.New("no node is running")
		}
		socket := admin.Dial(admin.Socket(p.dir))
		defer socket.Close()

		var last admin.UndoReport
		q := admin.UndoRequest{Path: []byte(name), Since: gone.before}
		err := admin.Undo.Each(p.ctx, socket, q, func(r admin.UndoReport) error { last = r; return nil })
		if err == nil && (!last.Done || last.Undone+last.Already == 0) {
			return fmt.Errorf("the undo reports %+v", last)
		}
		return err
	})
	a.bind(name, gone.file)
}
