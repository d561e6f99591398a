package api

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
)

// Each node logs the calls that it gets and that change something, with their sender. So the node
// that a command has asked names the user, and the leader names that node.

// changes has those calls. Each function returns the fields of the request to log, or nil if this
// request changes nothing.
var changes = map[string]func(request []byte) []any{
	string(admin.AddToken):          fields(tokenFields),
	string(admin.AddTokenWithTerms): fields(tokenFields),
	string(admin.AddTokenForFolder): fields(tokenFields),
	string(admin.RevokeToken):       fields(tokenFields),
	wire.Admission: fields(func(q *trust.Request) []any {
		return when(!q.AskRemoved, "id", q.Member, "name", q.Name)
	}),

	string(admin.DrainNode):    fields(nodeFields),
	string(admin.SetFar):       fields(nodeFields),
	string(admin.RemoveNode):   fields(nodeFields),
	string(admin.AddDisk):      fields(diskFields),
	string(admin.RemoveDisk):   fields(diskFields),
	string(admin.EraseDisk):    fields(diskFields),
	string(admin.ReplaceDisk):  fields(diskFields),
	string(admin.SetDiskClass): fields(func(q *admin.DiskRequest) []any { return []any{"disk", q.Disk, "class", q.Class} }),
	string(admin.Protect): fields(func(q *admin.ProtectRequest) []any {
		return when(!q.DryRun && *q != admin.ProtectRequest{}, "against", q.Against, "failures", q.Failures)
	}),
	string(admin.UpgradeFormat): fields(func(q *admin.UpgradeRequest) []any { return when(!q.Check) }),
	string(admin.RunCheck):      fields(func(q *admin.CheckRequest) []any { return when(q.Repair, "repair", true) }),

	string(admin.AddUser):      fields(userFields),
	string(admin.SetUser):      fields(userFields),
	string(admin.InviteUser):   fields(userFields),
	string(admin.SuspendUser):  fields(userFields),
	string(admin.ResumeUser):   fields(userFields),
	string(admin.RemoveUser):   fields(userFields),
	string(admin.AddS3Key):     fields(keyFields),
	string(admin.RemoveS3Key):  fields(keyFields),
	string(admin.AddSecret):    fields(secretFields),
	string(admin.RemoveSecret): fields(secretFields),
	string(admin.SetPublic): fields(func(q *admin.S3Public) []any {
		return []any{"bucket", q.Bucket, "read", q.Read, "list", q.List}
	}),
	string(admin.AddLink):       fields(linkFields),
	string(admin.ResumeHeld):    fields(func(q *admin.ResumeRequest) []any { return []any{"names", q.Names, "all", q.All} }),
	string(admin.RemoveLink):    fields(linkFields),
	string(admin.ShareObject):   fields(func(q *admin.S3Share) []any { return []any{"path", q.Path, "for", q.For} }),
	string(admin.LinkToConsole): fields(func(q *admin.WebRequest) []any { return []any{"log_out", q.LogOut} }),
	string(admin.Quotas): fields(func(q *admin.QuotaRequest) []any {
		return when(q.MaxBytes != nil || q.MaxFiles != nil || q.Remove, "path", q.Path, "remove", q.Remove)
	}),

	string(admin.HoldWatch):    fields(watchHoldFields),
	string(admin.ReleaseWatch): fields(watchReleaseFields),
	string(admin.RequeueWatch): fields(watchRequeueFields),

	string(admin.AddSnapshot):    fields(snapshotFields),
	string(admin.RemoveSnapshot): fields(snapshotFields),
	string(admin.SetHistory): fields(func(q *admin.HistoryRequest) []any {
		return []any{"history", map[bool]string{true: admin.HistoryOn, false: admin.HistoryOff}[q.On]}
	}),
	string(admin.SetRetention): fields(func(q *admin.RetentionRequest) []any {
		return when(!q.DryRun, "trash", q.Trash, "snapshots", q.Snapshots)
	}),
	string(admin.Forget):       fields(func(q *admin.ForgetRequest) []any { return []any{"path", q.Path} }),
	string(admin.EraseHistory): fields(func(*admin.None) []any { return []any{} }),
	string(admin.Undo): fields(func(q *admin.UndoRequest) []any {
		return when(!q.DryRun, "path", q.Path, "function", q.Trigger, "version", q.Version, "redo", q.Redo,
			"replay", q.Replay)
	}),
	string(admin.SetOffsite): fields(func(q *admin.OffsiteRequest) []any {
		return when(!q.DryRun, "keep", q.Keep, "prune", q.Prune, "take_over", q.TakeOver)
	}),
	string(admin.StopOffsite): fields(func(q *admin.OffsiteOffRequest) []any { return []any{"force", q.Force} }),

	string(admin.SetFunction): fields(func(q *admin.FunctionRequest) []any {
		return []any{"function", q.Trigger, "disable", q.Drop, "enable", !q.Drop}
	}),
	string(admin.AddGrants):        fields(grantFields),
	string(admin.RevokeGrants):     fields(func(q *admin.GrantRequest) []any { return []any{"function", q.Function} }),
	string(admin.RollBackFunction): fields(functionFields),
	string(admin.RemoveFunction):   fields(functionFields),
	string(admin.InstallFunctions): fields(installFields),
	string(admin.RunFunction): fields(func(q *admin.RunRequest) []any {
		return when(!q.DryRun, "function", q.Trigger, "over", q.Over)
	}),
	string(admin.RunMissing): fields(func(q *admin.RunRequest) []any {
		return when(!q.DryRun, "function", q.Trigger, "over", q.Over)
	}),
	string(admin.RunByState): fields(func(q *admin.StateRunRequest) []any {
		return when(!q.DryRun, "function", q.Trigger, "states", q.States, "version", q.Version, "over", q.Over)
	}),
	string(admin.DismissFile):       fields(func(q *admin.DismissRequest) []any { return []any{"function", q.Trigger, "path", string(q.Path)} }),
	string(admin.DismissRejections): fields(func(q *admin.FunctionRequest) []any { return []any{"function", q.Trigger} }),
	string(admin.Requeue):           fields(func(q *admin.RequeueRequest) []any { return []any{"function", q.Trigger, "drop", q.Drop} }),
	string(admin.CancelCalls):       fields(func(q *admin.CancelRequest) []any { return []any{"function", q.Trigger} }),
	string(admin.CancelPasses): fields(func(q *admin.CancelPassesRequest) []any {
		return []any{"function", q.Trigger, "over", q.Over}
	}),
}

func tokenFields(q *admin.TokenRequest) []any {
	return []any{
		"id", trust.IDIn(q.ID), "role", q.Role, "reusable", q.Reusable, "read_only", q.ReadOnly,
		"folder", q.Folder, "user", q.User,
	}
}

func nodeFields(q *admin.NodeRequest) []any {
	return []any{"node", q.Node, "undo", q.Undo, "lost", q.Lost, "lose_files", q.LoseFiles}
}

func diskFields(q *admin.DiskRequest) []any {
	return []any{"disk", q.Disk, "path", q.Path, "node", q.Node, "undo", q.Undo, "lose_files", q.LoseFiles}
}

func linkFields(q *admin.LinkRequest) []any {
	return []any{
		"id", admin.LinkIDIn(q.ID), "folder", string(q.Folder), "user", q.User,
		"for", q.Life, "max_bytes", q.MaxBytes, "max_files", q.MaxFiles,
	}
}

func userFields(q *admin.UserRequest) []any {
	return []any{"name", q.Name, "role", q.Role, "groups", q.Groups}
}
func keyFields(q *admin.S3Key) []any                { return []any{"name", q.Name} }
func secretFields(q *admin.SecretRequest) []any     { return []any{"name", q.Name} }
func snapshotFields(q *admin.SnapshotRequest) []any { return []any{"name", q.Name} }

func functionFields(q *admin.FunctionRequest) []any {
	return []any{"function", q.Trigger, "version", q.Version, "drop", q.Drop}
}

func grantFields(q *admin.GrantRequest) []any {
	var rights []string
	for _, r := range q.Rights {
		if u, err := url.Parse(r.Value); err == nil && r.Kind == admin.GrantHTTP {
			r.Value = u.Host // the path may be a secret
		}
		rights = append(rights, strings.TrimSpace(string(r.Kind)+" "+cmp.Or(r.Target, r.Value)))
	}
	return when(rights != nil, "function", q.Function, "rights", strings.Join(rights, ", "))
}

func installFields(q *admin.InstallRequest) []any {
	var names []string
	for _, f := range q.Functions {
		if !f.DryRun {
			names = append(names, f.Name)
		}
	}
	return when(names != nil, "functions", names)
}

// fields decodes a request for f. A malformed one has changed nothing.
func fields[Q any](f func(*Q) []any) func([]byte) []any {
	return func(request []byte) []any {
		var q Q
		if len(request) > 0 && json.Unmarshal(request, &q) != nil {
			return nil
		}
		return f(&q)
	}
}

func when(isChange bool, args ...any) []any {
	if !isChange {
		return nil
	}
	return append([]any{}, args...)
}

// audit logs a call that has ended, if it is a change. A failed one may have had an effect too. Its
// message is left out, because it may quote the request.
func (s *Server) audit(ctx context.Context, name string, request, response []byte, err error) {
	describe := changes[name]
	if describe == nil || name == wire.Admission && err != nil { // anybody could fill the log
		return
	}
	args := describe(request)
	if args == nil {
		return
	}

	var token admin.Token
	isToken := name == string(admin.AddToken) || name == string(admin.AddTokenWithTerms) || name == string(admin.AddTokenForFolder)
	if isToken && json.Unmarshal(response, &token) == nil {
		args = append(args, "id", token.Member.ID) // the line of the admission has it too
	}
	var link admin.UploadLink
	if name == string(admin.AddLink) && json.Unmarshal(response, &link) == nil {
		args = append(args, "id", link.ID) // the lines of its uploads have it too
	}
	if err != nil {
		args = append(args, "failed", fs.KindOf(err).Error())
	}
	fs.Audit(ctx, s.log, name, withoutEmpty(args)...)
}

// withoutEmpty drops the pairs of key and value that a request has left unset.
func withoutEmpty(args []any) (set []any) {
	for pair := range slices.Chunk(args, 2) {
		if v := reflect.ValueOf(pair[1]); !v.IsZero() {
			set = append(set, pair...)
		}
	}
	return set
}
