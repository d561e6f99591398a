// Command bench compares wakefs with the local disk under it. It starts a node, runs the same
// workloads alternately on its mount and in a plain directory on the same disk, and prints medians,
// ratios and the project's goals.
//
//	make bench                          # everything, in about an hour
//	go run ./bench --quick              # everything small, in under a minute
//	go run ./bench --only 'sqlite'      # some steps
//	go run ./bench --beside /mnt/other  # compare with another mount instead
//	go run ./bench --only network --network-rows 'grep|ls'
//	go run ./bench --only main-job --peer bench/peers/SeaweedFS.sh
//	go run ./bench --only s3 --s3-peer http://KEY:SECRET@127.0.0.1:9000/bench
//
// A workload is a function of a directory, so it knows nothing of wakefs and its tests need no
// node. Steps that need a node, such as trigger latency, are methods of bench.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
)

// config holds the flags.
type config struct {
	wakefs string   // path of the binary under test
	dir    string   // for data, mount and the local side; temporary if empty
	beside string   // the other side; a directory on the same disk if empty
	peers  []string // the scripts that run other file systems
	image  string   // the archive of an image with ffmpeg; none if empty
	disks  int      // disk folders of the node
	rounds int      // measurements per workload and side
	files  int      // number of files in the growth step
	keeper bool     // all nodes have one
	quick  bool
	json   bool
	only   string // regular expression over workload names
	list   bool

	s3Peers    []string // other S3 servers, as URLs or scripts
	jobRows    string   // regular expression over the names of the rows of main-job
	sampleRows string   // likewise for the step samples
	viaMount   bool     // the step offsite writes its files through the mount
	network    networkConfig

	match       *regexp.Regexp // compiled only
	jobMatch    *regexp.Regexp // compiled jobRows
	sampleMatch *regexp.Regexp // compiled sampleRows
	sizes       *sizes         // of the workloads, by quick
}

// networkConfig holds the flags of the step network.
type networkConfig struct {
	rtts       []time.Duration // of the mounts' links
	mbit       float64
	mountFlags []string
	peers      []string       // scripts like config.peers, for this step alone
	rows       string         // regular expression over the names of the rows
	match      *regexp.Regexp // compiled rows
}

func (c *networkConfig) validate() error {
	var err error
	if c.match, err = regexp.Compile(c.rows); err != nil {
		return fmt.Errorf("--network-rows: %w", err)
	}
	if !slices.ContainsFunc(networkRowNames(), c.match.MatchString) {
		return fmt.Errorf("--network-rows matches none of %s", strings.Join(networkRowNames(), ", "))
	}
	if c.mbit < 0 || len(c.rtts) == 0 || slices.Min(c.rtts) < 0 {
		return errors.New("--network-rtt and --network-mbit must be at least 0")
	}
	return nil
}

func (c *config) validate() error {
	err := c.network.validate()
	if err != nil {
		return err
	}
	if c.match, err = regexp.Compile(c.only); err != nil {
		return fmt.Errorf("--only: %w", err)
	}
	if c.jobMatch, err = regexp.Compile(c.jobRows); err != nil {
		return fmt.Errorf("--main-job-rows: %w", err)
	}
	if !slices.ContainsFunc(jobRowNames(), c.jobMatch.MatchString) {
		return fmt.Errorf("--main-job-rows matches none of %q", jobRowNames())
	}
	if c.sampleMatch, err = regexp.Compile(c.sampleRows); err != nil {
		return fmt.Errorf("--samples-rows: %w", err)
	}
	if !slices.ContainsFunc(sampleRowNames(), c.sampleMatch.MatchString) {
		return fmt.Errorf("--samples-rows matches none of %q", sampleRowNames())
	}
	if err := c.findPeerScripts(); err != nil {
		return err
	}
	c.sizes = &fullSizes
	if c.quick {
		c.sizes = &quickSizes
	}
	if c.disks < 1 || c.rounds < 1 || c.files < 0 {
		return errors.New("--disks and --rounds must be at least 1, --files at least 0")
	}
	if c.list {
		return nil
	}
	if _, err := os.Stat(c.wakefs); err != nil {
		return fmt.Errorf("no wakefs binary to measure: %w; build it with `make build` or name it with --wakefs", err)
	}
	return nil
}

// findPeerScripts fails now, rather than when a long run reaches the step that needs a script.
func (c *config) findPeerScripts() error {
	s3Scripts := slices.DeleteFunc(slices.Clone(c.s3Peers), isURL)
	for _, script := range slices.Concat(c.peers, c.network.peers, s3Scripts) {
		if _, err := exec.LookPath(script); err != nil {
			return fmt.Errorf("%w; name a peer by the path of its script, such as bench/peers/SeaweedFS.sh", err)
		}
	}
	return nil
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, unix.SIGTERM)
	defer stop()
	if err := command().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func command() *cobra.Command {
	var c config
	cmd := &cobra.Command{
		Use:           "wakefs-bench",
		Short:         "Compare wakefs with the local disk under it",
		Args:          cobra.NoArgs,
		SilenceErrors: true,
		SilenceUsage:  true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := c.validate(); err != nil {
				return err
			}
			if c.list {
				for _, s := range new(bench).allSteps() {
					fmt.Fprintln(cmd.OutOrStdout(), s.name)
				}
				return nil
			}
			return run(cmd.Context(), &c, cmd.OutOrStdout(), &progress{out: cmd.ErrOrStderr(), start: time.Now()})
		},
	}
	f := cmd.Flags()
	f.StringVar(&c.wakefs, "wakefs", "bin/wakefs", "the `PATH` of the binary to measure")
	f.StringVar(&c.dir, "dir", "",
		"the `DIR` for data, mount and comparison, on the disk to compare with (default a temporary one)")
	f.StringVar(&c.beside, "beside", "",
		"compare with this `DIR`, such as another file system's mount, instead of the disk under wakefs")
	f.StringArrayVar(&c.peers, "peer", nil,
		"compare the steps main-job and network with the file system that this `SCRIPT` runs; can be repeated")
	f.StringArrayVar(&c.s3Peers, "s3-peer", nil,
		"compare the step s3 with this `SERVER`: a script that runs it, or http://ACCESS_KEY:SECRET@HOST:PORT/BUCKET; "+
			"with several, the best counts")
	f.StringVar(&c.jobRows, "main-job-rows", "", "run only the rows of the step main-job whose name matches this `REGEX`")
	f.StringVar(&c.sampleRows, "samples-rows", "", "run only the rows of the step samples whose name matches this `REGEX`")
	f.StringVar(&c.image, "image", "",
		"the absolute path of an image's `ARCHIVE` with ffmpeg, for the calls of the step images; needs root and podman")
	f.IntVar(&c.disks, "disks", 3, "disk folders of the node")
	f.IntVar(&c.rounds, "rounds", 3, "measurements per workload and side; the median counts")
	f.IntVar(&c.files, "files", 0,
		"how many small files the steps growth, snapshots, space, offsite, console and mixed-load make (default a million), "+
			"and the step pass (default 20,000)")
	f.BoolVar(&c.keeper, "keeper", false, "give each mount a keeper; the step growth then measures its pauses")
	f.BoolVar(&c.viaMount, "via-mount", false,
		"make the files of the step offsite through the mount, which is slower than wakefs cp and gives each its own stripe")
	f.DurationSliceVar(&c.network.rtts, "network-rtt", []time.Duration{time.Millisecond, 20 * time.Millisecond},
		"the round-trip `TIMES` of the mount's link in the step network")
	f.Float64Var(&c.network.mbit, "network-mbit", 1000, "the rate of each link in that step, in Mbit/s; 0 is no limit")
	f.StringVar(&c.network.rows, "network-rows", "",
		"run only the rows of that step that match this `REGEX`: "+strings.Join(networkRowNames(), ", "))
	f.StringArrayVar(&c.network.mountFlags, "network-mount-flag", nil,
		"a further `FLAG` for the mounts of that step, such as --durability=fsync; can be repeated")
	f.StringArrayVar(&c.network.peers, "network-peer", nil,
		"a `SCRIPT` as for --peer, but for that step alone")
	f.BoolVar(&c.quick, "quick", false, "shrink everything to under a minute; for smoke tests, not for measurements")
	f.BoolVar(&c.json, "json", false, "print JSON instead of a table")
	f.StringVar(&c.only, "only", "", "run only workloads whose name matches this `REGEX`")
	f.BoolVar(&c.list, "list", false, "print the names of the workloads and exit")
	cmd.AddCommand(simCommand(), floorCommand(), mappedCommand())
	return cmd
}
