package dispatch

import "github.com/wakefs/wakefs/fs"

// Budget returns what one attempt of a function may use: its own budget, within
// Options.OwnerBudget. capped names the parts that are smaller than the script asks for.
func (d *Dispatcher) Budget(t *fs.Trigger) (b fs.Budget, capped []string) {
	b = t.Budget
	limit := func(name string, own *int64, most int64) {
		if t.Owner.UID != 0 && most > 0 && *own > most {
			*own, capped = most, append(capped, name)
		}
	}
	most := &d.o.OwnerBudget
	limit("cpu", &b.CPU, most.CPU)
	limit("wall", &b.Wall, most.Wall)
	limit("memory", &b.Memory, most.Memory)
	limit("read", &b.Read, most.Read)
	limit("write", &b.Write, most.Write)
	limit("ops", &b.Ops, most.Ops)
	return b, capped
}
