package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func newFunctionFiles() *cobra.Command {
	var asJSON, check bool
	cmd := &cobra.Command{
		Use:   "files NAME",
		Short: "Show what has become of each file of a function",
		Long: `Compare the files that a function's rules match with the records of its calls. This prints each
file that needs a person, with its reason and the next command, and then how many files each state
has. It includes the files that have been moved since their calls, as by --done and --failed.

  done      a call has committed for the file's present content
  waiting   its call is still to come, or under way
  rejected  the function has refused the file
  failed    all attempts have failed, and the event is a dead letter
  missing   the file, or a part of its unit, has had no call or an undone one, and none is queued
  skipped   it was dismissed, dropped or moved away, or the function has written it
  unknown   the file is older than the function, or than its records

Rejected, failed and missing files need a person. So does a function of which "status --check" or
"function list" warns, as when its script is gone. For a durable watch, NAME is watch:NAME.`,
		Example: `  wakefs function files csv2json
  wakefs function files csv2json --check   # for cron: silent if all is well
  wakefs function files csv2json --json | jq -r '.[] | select(.state == "done") | .path'`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			var printer filePrinter = &fileLines{function: a[0], onlyTrouble: check}
			if asJSON {
				printer = new(fileArray)
			}

			last, err := listFiles(cmd.Context(), cmd.OutOrStdout(), admin.FilesRequest{Trigger: a[0], All: asJSON}, printer)
			if fs.KindOf(err) == fs.KindInvalid && !asJSON {
				err = listScheduledWork(cmd.Context(), printable(cmd.OutOrStdout()), a[0], check, err)
			}
			if err != nil {
				return err
			}
			trouble, err := troubleOf(cmd.Context(), a[0], &last)
			n := needingPerson(&last)
			fmt.Fprint(printable(cmd.ErrOrStderr()), strings.TrimPrefix(trouble, "\n"))

			switch {
			case err != nil || !check:
				return err
			case n > 0:
				return &exitError{exitAttention, errors.New(plural(int(n), "file needs", "files need") + " attention")}
			case trouble != "":
				return &exitError{exitAttention, errors.New("the function needs attention")}
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print every file, as JSON")
	cmd.Flags().BoolVar(&check, "check", false, "exit with 7 if a file or the function needs a person, and else print nothing but JSON")
	return cmd
}

// A filePrinter formats the list of a function's files.
type filePrinter interface {
	file(*bytes.Buffer, *admin.Outcome) error
	end(*bytes.Buffer, *admin.FilesReport)
}

// listFiles prints each report as it comes, and returns the last.
func listFiles(ctx context.Context, out io.Writer, q admin.FilesRequest, p filePrinter) (last admin.FilesReport, err error) {
	err = stream(ctx, admin.ListFiles, q, func(r admin.FilesReport) error {
		last = r
		var text bytes.Buffer
		for i := range r.Files {
			if err := p.file(&text, &r.Files[i]); err != nil {
				return err
			}
		}
		if r.Done {
			p.end(&text, &r)
		}

		_, err := text.WriteTo(printable(out))
		return err
	})
	if err == nil && !last.Done {
		err = errors.New("the node stopped in the middle of the list; try again")
	}
	return last, err
}

func needingPerson(r *admin.FilesReport) (n uint64) {
	for state, count := range r.Counts {
		if state.NeedsPerson() {
			n += count
		}
	}
	return n
}

// fileArray prints a JSON array, without holding it in memory.
type fileArray struct {
	begun bool
}

func (p *fileArray) file(out *bytes.Buffer, o *admin.Outcome) error {
	line, err := json.Marshal(o)
	if err != nil {
		return err
	}

	before := ","
	if !p.begun {
		before = "["
	}
	p.begun = true
	_, err = fmt.Fprintf(out, "%s\n  %s", before, line)
	return err
}

func (p *fileArray) end(out *bytes.Buffer, _ *admin.FilesReport) {
	if p.begun {
		fmt.Fprintln(out, "\n]")
	} else {
		fmt.Fprintln(out, "[]")
	}
}

// fileLines prints the files that need a person, and the counts.
type fileLines struct {
	function    string
	onlyTrouble bool
	listed      bool // it has printed a file
}

func (p *fileLines) file(out *bytes.Buffer, o *admin.Outcome) error {
	if p.onlyTrouble && !o.State.NeedsPerson() {
		return nil
	}
	p.listed = true

	const indent = "\n          "
	reason, _, _ := strings.Cut(reasonOf(o), "\n")
	_, err := fmt.Fprintf(out, "%-8s  %s%s%s%s%s\n", o.State, readable(o.ExactPath()), indent, reason, indent, nextStep(o))
	return err
}

func (p *fileLines) end(out *bytes.Buffer, r *admin.FilesReport) {
	hasTrouble := needingPerson(r) > 0
	if p.onlyTrouble && !hasTrouble {
		return
	}
	if p.listed {
		fmt.Fprintln(out)
	}
	if r.RejectedInARow >= fs.RejectionsToAlarm {
		defer fmt.Fprintf(out, "It has rejected its last %d files. If they were bad, end the warning with: %s\n",
			r.RejectedInARow, commandLine("function", "dismiss", p.function))
	}

	total := uint64(0)
	var counts []string
	for _, state := range fs.FileStates {
		if n := r.Counts[state]; n > 0 {
			total += n
			counts = append(counts, humanize.Comma(int64(n))+" "+string(state))
		}
	}
	if total == 0 {
		fmt.Fprintf(out, "No file matches the rules of %s.\n", readable(p.function))
		return
	}
	fmt.Fprintf(out, "%s: %s\n", plural(int(total), "file", "files"), strings.Join(counts, ", "))

	if r.Counts[fs.FileRejected] > 0 {
		fmt.Fprintf(out, "If the fault was the function's, correct it, and then: %s\nTo accept a rejection: %s FILE\n",
			commandLine("function", "run", p.function, "--state", "rejected"), commandLine("function", "dismiss", p.function))
	}
	if r.Hidden > 0 {
		fmt.Fprintf(out, "%s in a folder that the function's owner may not list; --json names them.\n",
			plural(int(r.Hidden), "skipped file is", "skipped files are"))
	}
	printUnknown(out, p.function, r.Counts[fs.FileUnknown]-r.UnknownOutside)
}

func printUnknown(out io.Writer, function string, n uint64) {
	if n > 0 && !strings.HasPrefix(function, watchPrefix) {
		fmt.Fprintf(out, "No record says whether %s handled. To run such files anyway: %s\n",
			plural(int(n), "unknown file was", "unknown files were"), commandLine("function", "run", function, "--state", "unknown"))
	}
}

// printRejections counts a function's rejections, below the table of `function list`.
func printRejections(out io.Writer, f *admin.Function) {
	if f.Rejected == 0 {
		return
	}

	inARow := ""
	if f.RejectedInARow >= fs.RejectionsToAlarm {
		inARow = fmt.Sprintf(", the last %d in a row", f.RejectedInARow)
	}
	fmt.Fprintf(out, "\n%s: has rejected %s%s; `%s` lists those that are still rejected\n", readable(f.Name), plural(int(f.Rejected), "file", "files"), inARow,
		commandLine("function", "files", f.Name))
}
