package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node"
	"github.com/wakefs/wakefs/fs/bytesize"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// offsiteFlags are the arguments of `offsite set`.
type offsiteFlags struct {
	url, recovery, region, ca string
	every, keep, limit        string
	nodes                     int
	takeOver, prune, asJSON   bool
}

// minOffsiteLimit is the lowest --limit, in bytes per second.
const minOffsiteLimit = 1000

func newOffsiteSet() *cobra.Command {
	var f offsiteFlags
	cmd := &cobra.Command{
		Use:   "set [URL]",
		Short: "Start the copy, or change its settings",
		Long: `Start a copy at URL, which is http(s)://HOST/BUCKET/PREFIX, or change the settings that are given.
With --recovery, the credentials are taken from AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and
AWS_SESSION_TOKEN, and saved in that file with the address and the encryption key. If the file
exists, its key stays. Nothing can be restored without it, so keep it in another place.

Put the bucket into the path even if the provider wants it in the host name. After moving all
objects, give the new URL with --recovery; if the site is gone, edit that file. For a proxy, set
HTTPS_PROXY on each node. Listing the bucket for a point takes a request for each 1,000 objects.`,
		Example: `  wakefs offsite set https://s3.example.com/bucket/site --recovery recovery.json
  wakefs offsite set --every 1h --limit 2MiB
  wakefs offsite set --take-over    # after a restore`,
		Args: args(cobra.MaximumNArgs(1)), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, a []string) error {
			if len(a) > 0 {
				f.url = strings.TrimRight(a[0], "/")
			}
			if err := f.apply(cmd.Context(), cmd.ErrOrStderr()); err != nil {
				return err
			}
			if f.recovery != "" {
				fmt.Fprintf(cmd.ErrOrStderr(), "Keep %s secret, and in another place: nothing can be restored without it.\n", f.recovery)
			}
			if strings.HasSuffix(f.keep, "m") {
				fmt.Fprintf(cmd.ErrOrStderr(), "In --keep %s, m means minutes; a month is 30d.\n", f.keep)
			}
			if f.keep != "" && f.url == "" && !f.prune {
				fmt.Fprintln(cmd.ErrOrStderr(), "The existing points stay at least as long as before, unless you add --prune.")
			}
			return showOffsite(cmd, f.asJSON)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.recovery, "recovery", "", "the recovery `file` to create or update")
	flags.StringVar(&f.every, "every", "", "the `interval` between points, while files change (at first 15m)")
	flags.StringVar(&f.keep, "keep", "", "the `age` up to which points are kept (at first 30d)")
	flags.BoolVar(&f.prune, "prune", false, "apply a shorter --keep or --every to the existing points too, which deletes some")
	flags.StringVar(&f.limit, "limit", "", "the most `bytes` to send per second, such as 2MiB; 0 for no limit")
	flags.StringVar(&f.region, "region", "", "the bucket's region (default: as the server says)")
	flags.StringVar(&f.ca, "ca", "", "a PEM `file` with the authority of the server's certificate, if that is private")
	flags.BoolVar(&f.takeOver, "take-over", false, "write the copy from now on, in place of the old site or a clone")
	flags.IntVar(&f.nodes, "nodes", 0, "after a restore with --nodes: wait for this number instead")
	flags.BoolVar(&f.asJSON, "json", false, "print JSON")
	return cmd
}

func (f *offsiteFlags) apply(ctx context.Context, warnings io.Writer) error {
	q, err := f.request()
	if err == nil && f.recovery != "" {
		err = f.saveRecovery(ctx, &q)
	}
	if err == nil && q.Recovery.SessionToken != "" {
		fmt.Fprintf(warnings, "These credentials are temporary. When they expire, the copy stops, and %s no longer "+
			"opens it. Give a key without AWS_SESSION_TOKEN instead.\n", f.recovery)
	}
	if err == nil && f.takeOver {
		err = warnOfNewerPoints(ctx, q, warnings)
	}
	if err != nil {
		return err
	}
	_, err = call(ctx, admin.SetOffsite, q)
	if err != nil && f.recovery != "" {
		return fmt.Errorf("%w; %s was written, so name the same file when you try again", err, f.recovery)
	}
	return err
}

// warnOfNewerPoints points out what a take-over leaves behind.
func warnOfNewerPoints(ctx context.Context, q admin.OffsiteRequest, warnings io.Writer) error {
	st, err := call(ctx, admin.ShowOffsite, admin.None{})
	if err != nil || st.State != admin.OffsiteReadOnly {
		return err
	}
	q.DryRun = true
	recovery, err := call(ctx, admin.SetOffsite, q)
	if err != nil {
		return err
	}
	c, err := node.OpenOffsite(recovery, newProgress(true).transfer)
	if err != nil {
		return err
	}
	points, err := c.List(ctx)
	if err != nil { // only the node may have a way to the bucket
		fmt.Fprintf(warnings, "Cannot tell whether the bucket has newer points than this file system: %v\n", err)
	} else if n := len(points); n > 0 && points[n-1].Name != st.Point {
		fmt.Fprintf(warnings, "This file system lacks the changes from point %s to %s. They will be in no later point: "+
			"get what you need of them soon, with `wakefs restore --offsite --browse --point`.\n", st.Point, points[n-1].Name)
	}
	return nil
}

func (f *offsiteFlags) request() (q admin.OffsiteRequest, err error) {
	q.Nodes, q.TakeOver = f.nodes, f.takeOver
	q.Prune = f.prune
	var ok bool
	switch {
	case *f == offsiteFlags{asJSON: f.asJSON}:
		return q, usagef("give a URL and --recovery FILE, or a setting to change")
	case f.recovery == "" && f.url+f.region+f.ca != "":
		return q, usagef("a URL, --region and --ca need --recovery FILE, in which they are saved")
	case f.nodes < 0:
		return q, usagef("--nodes %d: give a positive number", f.nodes)
	}
	if f.every != "" {
		q.Every, ok = admin.ParseAge(f.every)
		if !ok || q.Every < node.MinOffsiteEvery || q.Every > node.MaxOffsiteEvery {
			return q, usagef("--every %s: give a time from %v to %s, such as 15m", f.every,
				node.MinOffsiteEvery, wholeUnits(node.MaxOffsiteEvery.Seconds()))
		}
	}
	if f.keep != "" {
		q.Keep, ok = admin.ParseAge(f.keep)
		if !ok || q.Keep < node.MinOffsiteEvery {
			return q, usagef("--keep %s: give a time of at least %v, such as 30d", f.keep, node.MinOffsiteEvery)
		}
	}
	if f.limit != "" {
		limit, err := bytesize.Parse(strings.TrimSuffix(f.limit, "/s"))
		if err != nil {
			return q, usagef("--limit: %w", err)
		}
		if limit != 0 && limit < minOffsiteLimit {
			return q, usagef("--limit %s: give the bytes per second, from 1kB on, such as 2MiB, or 0 for no limit", f.limit)
		}
		q.Limit = &limit
	}
	return q, nil
}

// checkStays refuses a recovery file that would move the copy to the URL saved in it. The file may
// be an old one, so only a URL in the command does that.
func (f *offsiteFlags) checkStays(ctx context.Context, saved string) error {
	if f.url != "" {
		return nil
	}

	st, err := call(ctx, admin.ShowOffsite, admin.None{})
	if err != nil || st.URL == "" || st.URL == strings.TrimRight(saved, "/") {
		return err
	}
	return fmt.Errorf("%s is for %s, but the copy is at %s; nothing was changed. "+
		"Give the newest recovery file or, to move the copy, name the URL too", f.recovery, saved, st.URL)
}

// saveRecovery has the node try the bucket, and saves the key before anything is encrypted with it.
func (f *offsiteFlags) saveRecovery(ctx context.Context, q *admin.OffsiteRequest) error {
	if at, err := locate(ctx, f.recovery); err == nil && at.mount != "" {
		return usagef("%s would be lost together with the file system; give a path outside the mount", f.recovery)
	}
	r, err := loadRecovery(f.recovery)
	isNew := errors.Is(err, iofs.ErrNotExist) && f.url != ""
	if err != nil && !isNew {
		return err
	}
	if err := f.checkStays(ctx, r.URL); err != nil {
		return err
	}

	q.Moved = !isNew && f.url != "" && f.url != r.URL
	r.URL, r.Region = cmp.Or(f.url, r.URL), cmp.Or(f.region, r.Region)
	if id := os.Getenv("AWS_ACCESS_KEY_ID"); id != "" {
		r.KeyID, r.Secret, r.SessionToken = id, os.Getenv("AWS_SECRET_ACCESS_KEY"), os.Getenv("AWS_SESSION_TOKEN")
	}
	if f.ca != "" {
		pem, err := readSmallFile(f.ca)
		if err != nil {
			return err
		}
		r.CA = string(pem)
	}
	trial := *q
	trial.Recovery, trial.DryRun = r, true
	if q.Recovery, err = call(ctx, admin.SetOffsite, trial); err != nil {
		return err
	}
	return writeRecovery(f.recovery, &q.Recovery)
}
