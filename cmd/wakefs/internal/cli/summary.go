package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func summary(st *admin.Status, cfg *node.Config, n *node.Node, out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "wakefs %s\n", st.Version)
	if cfg.Mount != "" {
		fmt.Fprintf(w, "mount\t%s\n", abs(cfg.Mount))
	}
	fmt.Fprintf(w, "data\t%s\n", abs(cfg.Data))
	var disks, schemes []string
	for _, d := range st.Disks {
		disks = append(disks, fmt.Sprintf("%s (%s free)", d.Path, humanize.IBytes(d.Free)))
	}
	for _, g := range st.Groups {
		if g.Writable && (len(schemes) == 0 || schemes[len(schemes)-1] != g.Scheme) {
			schemes = append(schemes, g.Scheme)
		}
	}
	fmt.Fprintf(w, "disks\t%s\n", strings.Join(disks, ", "))
	if warning := sameDiskWarning(givenDisks(cfg.Disk, st)); warning != "" {
		fmt.Fprintf(w, "\t%s\n", warning)
	}
	fmt.Fprintf(w, "coding\t%s\n", describeScheme(schemes))
	// sameDiskWarning covers shared devices
	remarks := slices.DeleteFunc(st.Remarks, func(r admin.Problem) bool { return r.Kind == admin.RemarkSharedDevice })
	printRemarks(w, remarks)
	fmt.Fprintf(w, "files\t%s, %s stored\n", humanize.Comma(int64(st.Inodes)), humanize.IBytes(st.Used))
	if n.ConsoleURL() != "" {
		fmt.Fprintf(w, "console\t%s\n", consoleGreeting(n))
	}
	if s3 := n.S3Endpoint(); s3 != "" {
		fmt.Fprintf(w, "s3\t%s\n", s3)
	}
	if metrics := n.MetricsAddr(); metrics != "" {
		fmt.Fprintf(w, "metrics\thttp://%s/metrics\n", metrics)
	}
	if len(cfg.AllowHTTP) > 0 {
		fmt.Fprintf(w, "http\t%s\n", strings.Join(cfg.AllowHTTP, ", "))
	}
	fmt.Fprintf(w, "sandbox\t%s\n", strings.Join(st.Sandbox, ", "))
	if p := &st.Programs; len(p.Allowed)+len(p.Extras)+len(p.TCP) > 0 {
		printPrograms(w, p)
	}
	return w.Flush()
}

// printPrograms adds the rows about the programs and destinations of functions to a table.
func printPrograms(w io.Writer, p *admin.Programs) {
	if len(p.TCP) > 0 {
		fmt.Fprintf(w, "tcp\t%s\n", strings.Join(p.TCP, ", "))
	}
	if len(p.Allowed)+len(p.Extras) == 0 {
		fmt.Fprintln(w, "programs\tnone; wakefs function allow NAME grants those of a function")
		return
	}
	fmt.Fprintf(w, "programs\t%s\n", cmp.Or(strings.Join(p.Allowed, ", "), "only those kept in wakefs"))
	if len(p.Extras) > 0 {
		fmt.Fprintf(w, "\twith: %s\n", strings.Join(p.Extras, ", "))
	}
	for _, m := range p.Missing {
		fmt.Fprintf(w, "\t%s cannot run: %s\n", m.Name, m.Reason)
	}
	if p.Error != "" {
		fmt.Fprintf(w, "\tnone can run: %s\n", p.Error)
		return
	}
	fmt.Fprintf(w, "\tsandbox: %s\n", strings.Join(p.Sandbox, ", "))
	if len(p.Lacks) > 0 {
		fmt.Fprintf(w, "\twithout: %s\n", strings.Join(p.Lacks, ", "))
	}
}

func describeScheme(s []string) string {
	if len(s) == 0 {
		return "no group of disks can be written"
	}
	return strings.Join(s, ", ")
}

// printSamples lists the sample functions that were asked for.
func printSamples(out io.Writer, cfg *node.Config) {
	samples := cfg.WantedSamples()
	if len(samples) == 0 {
		return
	}
	fmt.Fprintln(out, "\nsample functions, in the folder triggers of the mount:")
	for _, s := range samples {
		fmt.Fprintf(out, "  %-10s  %s\n", s.Name, s.About)
	}
	fmt.Fprintln(out)
}

// givenDisks returns the folders of --disk that the node uses. It ignores those that were removed.
func givenDisks(flags []string, st *admin.Status) []string {
	return slices.DeleteFunc(slices.Clone(flags), func(folder string) bool {
		return !slices.ContainsFunc(st.Disks, func(d admin.Disk) bool { return abs(d.Path) == abs(folder) })
	})
}
