package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

func newUser() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "user",
		Short: "List, add and remove the people who log in to the console",
		Long: `Manage the people who log in to the console. They need no account on any machine.

A user may do what the user's ID and groups could do on a mount. A viewer sees all files,
functions and nodes, and changes nothing. An administrator may do everything.

Suspending or removing an administrator ends the open invitations that she has made in the console.
A change of her role revokes none of them, and none of her keys.`,
		Example: `  wakefs user add ada --group lab --quota 50GiB
  wakefs user list
  wakefs user remove ada`,
	}
	cmd.AddCommand(newList(admin.ListUsers, "List the users", printUsers), newUserAdd(), newUserSet(),
		newUserInvite(), newUserSuspend(), newUserResume(), newUserRemove())
	return cmd
}

// userCommand is a subcommand of `wakefs user` that takes a name.
type userCommand struct {
	q           admin.UserRequest
	home, quota string
	id          string
	asJSON      bool
}

// complete makes cmd send the request to a method, and print the response.
func (c *userCommand) complete(
	cmd *cobra.Command, method admin.Method[admin.UserRequest, admin.User], show func(io.Writer, admin.User) error,
) {
	cmd.Args = args(cobra.ExactArgs(1))
	cmd.Flags().BoolVar(&c.asJSON, "json", false, "print JSON")
	cmd.RunE = func(cmd *cobra.Command, a []string) error {
		c.q.Name = a[0]
		if err := c.parseFlags(cmd); err != nil {
			return err
		}
		u, err := call(cmd.Context(), method, c.q)
		if err != nil {
			return err
		}
		if c.asJSON {
			return printJSON(cmd.OutOrStdout(), u)
		}
		return show(cmd.OutOrStdout(), u)
	}
}

func (c *userCommand) addSettings(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar((*string)(&c.q.Role), "role", "", "user, viewer or administrator")
	f.StringSliceVar(&c.q.Groups, "group", nil, "a group: NAME, which is made on first use, GID, or NAME:GID; repeat it")
	f.StringVar(&c.home, "home", "", `the home folder, in a mount or from the root, or "" for none`)
	f.StringVar(&c.quota, "quota", "", "the most bytes in the home folder, such as 50GiB, or 0 for no limit")
}

func (c *userCommand) parseFlags(cmd *cobra.Command) error {
	if c.home != "" {
		at, err := locate(cmd.Context(), c.home)
		if err != nil {
			return err
		}
		c.home = at.path
	}
	if cmd.Flags().Changed("home") {
		c.q.Home = &c.home
	}
	if err := c.q.ParseQuota(c.quota); err != nil {
		return usagef("--quota: %w", err)
	}
	if err := c.q.ParseID(c.id); err != nil {
		return usagef("--uid: %w", err)
	}
	if err := cmp.Or(c.q.Role, account.Member).Check(); err != nil {
		return usagef("--role: %w", err)
	}
	return nil
}

func newUserAdd() *cobra.Command {
	var c userCommand
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a user, and print a link that sets the password",
		Long: `Add a user, and print a link with which that person sets a password. By default the role is
user, the ID is a new one, and the home folder is /home/NAME. A viewer gets no home folder.

A home folder that exists must belong to the user's ID, and keeps its permissions.`,
		Example: `  wakefs user add ada --group lab --quota 50GiB
  wakefs user add bob --uid 1001 --role administrator`,
	}
	c.complete(cmd, admin.AddUser, func(out io.Writer, u admin.User) error {
		if err := printUser(out, u); err != nil || u.Invitation == "" {
			return err
		}
		fmt.Fprintln(out)
		return printInvitation(out, u)
	})
	c.addSettings(cmd)
	cmd.Flags().StringVar(&c.id, "uid", "", "an existing ID: an account of this machine, or UID[:GID[:GID…]]")
	cmd.Flags().BoolVar(&c.q.NoPassword, "no-password", false, "make no link; for single sign-on")
	return cmd
}

func newUserSet() *cobra.Command {
	var c userCommand
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Change a user's role, groups, home folder or quota",
		Long: `Change a user. What is not given stays as it is. --group replaces all groups, and --group ""
removes them. A new home folder gets the size limit of the former one, but no files.`,
		Example: "  wakefs user set ada --group lab --group office",
	}
	c.complete(cmd, admin.SetUser, printUser)
	c.addSettings(cmd)
	return cmd
}

func newUserInvite() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "invite NAME",
		Short: "Print a new link that sets a user's password",
		Long: `Print a new link that sets a user's password. An earlier link stops working. The present
password and logins hold until the link is used.`,
	}
	new(userCommand).complete(cmd, admin.InviteUser, printInvitation)
	return cmd
}

func newUserSuspend() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "suspend NAME",
		Short: "Stop a user's logins, shared links, access keys, tokens and functions for now",
		Long: `Suspend a user's account on all nodes. Its logins end. Its password, its shared links, and the
access keys and tokens that a removal would revoke do not work until "wakefs user resume". The
user's functions are disabled meanwhile, and their events wait. The user's ID can still use mounts.`,
	}
	new(userCommand).complete(cmd, admin.SuspendUser, func(out io.Writer, u admin.User) error {
		for _, key := range u.SuspendedKeys {
			fmt.Fprintf(out, "Suspended the key %s.\n", key)
		}
		printTokensOf(out, "Suspended", u)
		_, err := fmt.Fprintf(out, "Suspended %s, and any functions of user ID %d. That ID can still use mounts.\n",
			u.Name, u.UID)
		return err
	})
	return cmd
}

func newUserResume() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "resume NAME",
		Short: "Admit a suspended user again",
		Long:  "Admit a suspended user again, with the same password, shared links, access keys, tokens and functions.",
	}
	new(userCommand).complete(cmd, admin.ResumeUser, func(out io.Writer, u admin.User) error {
		for _, key := range u.SuspendedKeys {
			fmt.Fprintf(out, "The key %s stays suspended with another user.\n", key)
		}
		printTokensOf(out, "Resumed", u)
		_, err := fmt.Fprintf(out, "Resumed %s.\n", u.Name)
		return err
	})
	return cmd
}

func newUserRemove() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a user, with all logins, shared links, access keys and tokens",
		Long: `Remove a user, with all logins and shared links, and all access keys and tokens for one folder
that act as the user's ID. The user's files stay. The user's functions are disabled, and their
events wait, until you give the scripts to another user or remove the functions.`,
	}
	new(userCommand).complete(cmd, admin.RemoveUser, func(out io.Writer, u admin.User) error {
		for _, key := range u.RemovedKeys {
			fmt.Fprintf(out, "Revoked the key %s.\n", key)
		}
		printTokensOf(out, "Revoked", u)
		_, err := fmt.Fprintf(out, "Removed %s. The files of user ID %d stay, and any functions are disabled.\n", u.Name, u.UID)
		return err
	})
	return cmd
}

// printTokensOf says what a command has done to a user's tokens.
func printTokensOf(out io.Writer, verb string, u admin.User) {
	for _, id := range u.Tokens {
		fmt.Fprintf(out, "%s the token %s.\n", verb, id)
	}
}

func printInvitation(out io.Writer, u admin.User) error {
	fmt.Fprintf(out, "Send this link to %s. It sets a password once, within seven days.\n", u.Name)
	if strings.HasPrefix(u.Invitation, "/") {
		fmt.Fprintln(out, "This node serves no console, so put the address of one that does in front of it.")
	}
	_, err := fmt.Fprintln(out, u.Invitation)
	return err
}

func printUser(out io.Writer, u admin.User) error { return printUsers(out, []admin.User{u}) }

func printUsers(out io.Writer, list []admin.User) error {
	if len(list) == 0 {
		_, err := fmt.Fprintln(out, "No users: `wakefs user add NAME` adds one.")
		return err
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tUID\tROLE\tGROUPS\tHOME\tLOGIN")
	for _, u := range list {
		groups := cmp.Or(strings.Join(u.Groups, ", "), "-")
		home := readable(cmp.Or(u.Home, "-"))
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s\n", u.Name, u.UID, u.Role, groups, home, u.Login())
	}
	return w.Flush()
}

// parseIdentity is like accesskey.ParseIdentity, but also knows the users of the file system.
func parseIdentity(ctx context.Context, who string) (uid uint32, gids []uint32, err error) {
	uid, gids, err = accesskey.ParseIdentity(who)
	if err == nil {
		return uid, gids, nil
	}
	users, _ := call(ctx, admin.ListUsers, admin.None{}) // without them, the name stays unknown
	for _, u := range users {
		if u.Name == account.Fold(who) {
			return u.UID, u.GIDs, nil
		}
	}
	return 0, nil, err
}
