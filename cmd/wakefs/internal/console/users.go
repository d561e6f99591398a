package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/account"
)

// A userRow is a user with the quota of the home folder, if that has one.
type userRow struct {
	admin.User
	Quota *admin.Quota
}

// Seen returns the sight of what an administrator can change.
func (u userRow) Seen() sight {
	var limit int64
	if u.Quota != nil {
		limit = u.Quota.MaxBytes
	}
	return sightOf(u.UID, u.Created.UnixNano(), u.Role, strings.Join(u.Groups, ","), u.Home, u.Suspended, limit)
}

func (r *request) userRows() (rows []userRow, err error) {
	list, err := call(r, admin.ListUsers, admin.None{})
	if err != nil {
		return nil, err
	}
	quotas, err := r.quotasByPath()
	for _, u := range list {
		rows = append(rows, userRow{u, quotas[u.Home]})
	}
	return rows, err
}

func (r *request) quotasByPath() (map[string]*admin.Quota, error) {
	list, err := call(r, admin.Quotas, admin.QuotaRequest{})
	quotas := map[string]*admin.Quota{}
	for i := range list {
		quotas[list[i].Path] = &list[i]
	}
	return quotas, err
}

func usersPage(r *request) (reply, error) {
	rows, err := r.userRows()
	if err != nil {
		return nil, err
	}
	filter := account.Fold(r.field("q"))
	groups, err := r.groupRows(filter)
	rows = slices.DeleteFunc(rows, func(u userRow) bool {
		return !strings.Contains(u.Name, filter) && !slices.Contains(u.Groups, filter)
	})
	return &page{template: "users", Title: "Users", Section: "users", Data: struct {
		Users        part[userRow]
		Groups       part[groupRow]
		Filter       string
		SingleSignOn bool
	}{
		paginate(r, "page", rows, accessPage), paginate(r, "group-page", groups, accessPage),
		filter, r.s.proxy.UserHeader != "",
	}}, err
}

// namedUser returns the user of the URL, who must be as the page of a form has shown.
func (r *request) namedUser() (userRow, error) {
	rows, err := r.userRows()
	if err != nil {
		return userRow{}, err
	}
	i := slices.IndexFunc(rows, func(u userRow) bool { return u.Name == r.PathValue("user") })
	if i < 0 {
		return userRow{}, missing("there is no such user")
	}
	return rows[i], r.expect("the user "+rows[i].Name, rows[i].Seen())
}

func userPage(r *request) (reply, error) {
	u, err := r.namedUser()
	return &page{template: "user", Title: u.Name, Section: "users", Data: u}, err
}

// words returns the items of a field, which commas or spaces separate. It never returns nil.
func (r *request) words(field string) []string {
	return append([]string{}, strings.Fields(strings.ReplaceAll(r.field(field), ",", " "))...)
}

// userForm returns the request of the form, and the command that makes it.
func (r *request) userForm(verb, name string) (q admin.UserRequest, command string, err error) {
	q.Name = name
	q.Role = account.Role(r.field("role"))
	q.Groups = r.words("groups")
	q.NoPassword = r.field("sso") != ""
	args := []string{"user", verb, name}
	flag := func(name string) string {
		value := strings.TrimSpace(r.field(name))
		if value != "" {
			args = append(args, "--"+name, value)
		}
		return value
	}
	flag("role")
	if len(q.Groups) > 0 || verb == "set" {
		args = append(args, "--group", strings.Join(q.Groups, ","))
	}
	if q.NoPassword {
		args = append(args, "--no-password")
	}
	if home := flag("home"); home != "" {
		q.Home = &home
	}
	if err := cmp.Or(q.ParseQuota(flag("quota")), q.ParseID(flag("uid"))); err != nil {
		return q, "", invalid("%v", err)
	}
	return q, admin.CommandLine(args...), nil
}

func addUser(r *request) (reply, error) {
	q, command, err := r.userForm("add", r.field("name"))
	if err != nil {
		return nil, err
	}
	if question, err := r.askAboutNewGroups(q.Groups, "/users"); question != nil || err != nil {
		return question, err
	}
	u, err := call(r, admin.AddUser, q)
	if err != nil {
		return nil, err
	}
	if q.NoPassword {
		return done("/users", "Added "+u.Name+".", command), nil
	}
	return r.showInvitation(&u, command)
}

func (r *request) showInvitation(u *admin.User, command string) (reply, error) {
	if r.user.Person() {
		if err := r.s.o.Users.RecordInvitation(r.Context(), r.user.account, u.Invitation); err != nil {
			return nil, fmt.Errorf("%s exists, but needs a new invitation: %w", u.Name, err)
		}
	}
	return report("An invitation for "+u.Name, outcome{
		Text: []string{"Send this link to " + u.Name + ". It sets a password once, within seven days."},
		Copy: r.baseURL() + strings.TrimPrefix(u.Invitation, r.s.o.URL), Command: command, Back: "/users",
	}), nil
}

func inviteUser(r *request) (reply, error) {
	if _, err := r.namedUser(); err != nil {
		return nil, err
	}
	u, err := call(r, admin.InviteUser, admin.UserRequest{Name: r.PathValue("user")})
	if err != nil {
		return nil, err
	}
	return r.showInvitation(&u, admin.CommandLine("user", "invite", u.Name))
}

func changeUser(r *request) (reply, error) {
	u, err := r.namedUser()
	if err != nil {
		return nil, err
	}
	q, command, err := r.userForm("set", u.Name)
	if err != nil {
		return nil, err
	}
	if r.user.Is(u.Name) && q.Role != account.Administrator {
		return nil, invalid("you cannot give up your own role; ask another administrator")
	}
	if question, err := r.askAboutNewGroups(q.Groups, "/users/"+u.Name); question != nil || err != nil {
		return question, err
	}
	if q.Home == nil {
		q.Home, command = new(""), command+" --home ''"
	} else if *q.Home == u.Home {
		q.Home = nil // it may have been removed, or given away
	}
	_, err = call(r, admin.SetUser, q)
	return done("/users", "Saved the changes to "+u.Name+".", command), err
}

func removeUser(r *request) (reply, error) {
	u, err := r.namedUser()
	if err != nil {
		return nil, err
	}
	if r.user.Is(u.Name) {
		return nil, invalid("you cannot remove yourself; ask another administrator")
	}
	command := admin.CommandLine("user", "remove", u.Name)
	if r.confirmed() {
		_, err = call(r, admin.RemoveUser, admin.UserRequest{Name: u.Name})
		return done("/users", "Removed "+u.Name+".", command), err
	}
	q := question{Command: command, Button: "Remove", Danger: true, Back: "/users"}
	if q.Details, err = r.belongings(u.Name); err != nil {
		return nil, err
	}
	q.Text = []string{
		fmt.Sprintf("The files of user ID %d stay. Its functions are disabled until they get another owner.", u.UID),
		"The user's logins and shared links end. So does each key and token of that ID, and each key " +
			"and open invitation that the user has made in the console.",
	}
	if u.Home != "" {
		q.Text = append(q.Text, "To hand "+u.Home+" over to a successor, change the owner of all in it, on its "+
			"page Share and permissions. The successor then finds it on the page Shared.")
	}
	return r.ask("Remove "+u.Name+"?", q), nil
}

// belongings lists the keys, invitations and tokens that end with a user.
func (r *request) belongings(user string) (lines []string, err error) {
	record, err := r.s.o.Users.Get(r.Context(), user)
	if err != nil {
		return nil, err
	}

	ending, err := r.s.o.Users.BelongingsOf(r.Context(), record)
	if err != nil {
		return nil, err
	}
	for _, name := range ending.Keys {
		lines = append(lines, "the key "+name)
	}
	for _, name := range ending.Invited {
		lines = append(lines, "the invitation for "+name)
	}

	tokens, err := call(r, admin.ListTokens, admin.None{})
	for _, m := range tokens {
		if m.Folder != "" && m.UID == record.UID && m.Token == "" {
			lines = append(lines, "the token "+m.ID+" for "+m.Folder)
		}
	}
	return lines, err
}

func suspendUser(r *request) (reply, error) {
	u, err := r.namedUser()
	if err != nil {
		return nil, err
	}
	if r.user.Is(u.Name) {
		return nil, invalid("you cannot suspend yourself; ask another administrator")
	}

	command := admin.CommandLine("user", "suspend", u.Name)
	if r.confirmed() {
		_, err = call(r, admin.SuspendUser, admin.UserRequest{Name: u.Name})
		return done("/users", "Suspended "+u.Name+".", command), err
	}

	q := question{Command: command, Button: "Suspend", Danger: true, Back: "/users", Text: []string{
		"The user's logins end. Until you resume the account, its password and shared links do not work, " +
			"nor does any key or token of its ID, or any key that it has made in the console. " +
			"Invitations that it has made end.",
		fmt.Sprintf("The functions of user ID %d are disabled meanwhile. That ID can still use mounts.", u.UID),
	}}
	q.Details, err = r.belongings(u.Name)
	return r.ask("Suspend "+u.Name+"?", q), err
}

func resumeUser(r *request) (reply, error) {
	if _, err := r.namedUser(); err != nil {
		return nil, err
	}
	u, err := call(r, admin.ResumeUser, admin.UserRequest{Name: r.PathValue("user")})
	text := "Resumed " + u.Name + "."
	if len(u.SuspendedKeys) > 0 {
		text += " These keys stay suspended with another user: " + clip(400, strings.Join(u.SuspendedKeys, ", ")) + "."
	}
	return done("/users", text, admin.CommandLine("user", "resume", u.Name)), err
}
