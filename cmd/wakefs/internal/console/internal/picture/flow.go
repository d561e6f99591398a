// Package picture lays out the console's drawings. Templates turn them into SVG.
package picture

import (
	"cmp"
	"fmt"
	"slices"
)

// The measures of a flow picture, in pixels.
const (
	FlowWidth = 1080
	BoxHeight = 58
	rowHeight = 76
	margin    = 8
)

// The left edges and the widths of the three columns.
var (
	columnX     = [3]int{margin, 400, 812}
	columnWidth = [3]int{240, 260, 260}
)

// A Lane is a function with the folders that wake it and those that it writes.
type Lane struct {
	Function        string
	Inputs, Outputs []string
}

// A Box is the place of a folder or a function.
type Box struct {
	Name        string
	X, Y, Width int
}

// An Edge leads from a folder to a function, or from a function to a folder.
type Edge struct {
	Function, Folder string
	Out              bool   // the function writes the folder
	Path             string // for an SVG path
}

// Flow is a picture in three columns.
type Flow struct {
	Height                     int
	Inputs, Functions, Outputs []Box
	Edges                      []Edge
}

// LayOut places the functions in the given order, and each folder as close to its functions as the
// others allow.
func LayOut(lanes []Lane) (f Flow) {
	y := margin
	for _, l := range lanes {
		rows := max(1, len(l.Inputs), len(l.Outputs))
		f.Functions = append(f.Functions, Box{l.Function, columnX[1], y + (rows-1)*rowHeight/2, columnWidth[1]})
		y += rows * rowHeight
	}
	f.Inputs = f.place(0, lanes, func(l *Lane) []string { return l.Inputs })
	f.Outputs = f.place(2, lanes, func(l *Lane) []string { return l.Outputs })
	for _, b := range slices.Concat(f.Inputs, f.Functions, f.Outputs) {
		f.Height = max(f.Height, b.Y+BoxHeight+margin)
	}
	return f
}

// place returns the boxes of a column of folders, and adds their edges.
func (f *Flow) place(column int, lanes []Lane, folders func(*Lane) []string) (boxes []Box) {
	wishes := map[string][]int{}
	for i := range lanes {
		names := folders(&lanes[i])
		for k, name := range names {
			if wishes[name] == nil {
				boxes = append(boxes, Box{Name: name, X: columnX[column], Width: columnWidth[column]})
			}
			wishes[name] = append(wishes[name], f.Functions[i].Y+(2*k+1-len(names))*rowHeight/2)
		}
	}
	for i := range boxes {
		ys := wishes[boxes[i].Name]
		boxes[i].Y = (ys[(len(ys)-1)/2] + ys[len(ys)/2]) / 2 // the median
	}
	slices.SortStableFunc(boxes, func(a, b Box) int { return cmp.Compare(a.Y, b.Y) })
	for i, free := 0, margin; i < len(boxes); i++ {
		boxes[i].Y = max(boxes[i].Y, free)
		free = boxes[i].Y + rowHeight
	}
	for i := range lanes {
		for _, name := range folders(&lanes[i]) {
			from, to := boxes[slices.IndexFunc(boxes, func(b Box) bool { return b.Name == name })], f.Functions[i]
			if column > 0 {
				from, to = to, from
			}
			f.Edges = append(f.Edges, Edge{lanes[i].Function, name, column > 0, curve(from, to)})
		}
	}
	return boxes
}

func curve(from, to Box) string {
	x1, y1, x2, y2 := from.X+from.Width, from.Y+BoxHeight/2, to.X-2, to.Y+BoxHeight/2
	return fmt.Sprintf("M%d %dC%d %[2]d %[3]d %d %d %[4]d", x1, y1, (x1+x2)/2, y2, x2)
}
