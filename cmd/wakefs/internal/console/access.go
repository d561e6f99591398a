package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/mount/s3"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
	"github.com/wakefs/wakefs/triggers/script"
)

const accessPage = 25 // rows of each table

func access(r *request) (reply, error) {
	keys, err := call(r, admin.ListS3Keys, admin.None{})
	if err != nil {
		return nil, err
	}
	tokens, err := call(r, admin.ListTokens, admin.None{})
	if err != nil {
		return nil, err
	}
	secrets, err := call(r, admin.ListSecrets, admin.None{})
	return &page{template: "access", Title: "Access", Section: "access", Data: struct {
		Keys    part[admin.S3Key]
		Tokens  part[trust.Member]
		Secrets part[funcapi.SecretInfo]
		UID     uint32
	}{
		paginate(r, "keys", keys, accessPage), paginate(r, "tokens", tokens, accessPage),
		paginate(r, "secrets", secrets, accessPage), r.s.o.Owner.UID,
	}}, err
}

// maxKeyFolders bounds the buckets of a key from a form, since all keys share one note.
const maxKeyFolders = 32

// keyForm returns the name and the grant of a new key.
func (r *request) keyForm() (admin.S3Key, error) {
	k := admin.S3Key{
		Name: r.field("name"), AllBuckets: r.field("all") != "", ReadOnly: r.field("readonly") != "",
	}
	for _, folder := range r.words("buckets") {
		name := strings.Trim(folder, "/")
		if strings.Contains(name, "/") {
			return k, invalid("a key is valid for whole folders in /, and %q lies deeper; "+
				"name its top folder, and limit the key's user by file permissions", clip(60, folder))
		}
		if err := s3.CheckBucket(name); err != nil {
			return k, err
		}
		k.Buckets = append(k.Buckets, name)
	}
	if len(k.Buckets) > maxKeyFolders && !r.user.Admin() {
		return k, invalid("a key can name %d folders; name fewer, or none for all", maxKeyFolders)
	}
	return k, nil
}

func addKey(r *request) (reply, error) {
	k, err := r.keyForm()
	if err != nil {
		return nil, err
	}
	who := strings.TrimSpace(r.field("user"))
	if a := r.user.directory().Named(who); a != nil {
		k.UID, k.GIDs = a.UID, a.GIDs
	} else if k.UID, k.GIDs, err = accesskey.ParseIdentity(who); err != nil {
		return nil, invalid("there is no user %.70q; give a name, or UID[:GID[:GID…]]", who)
	}
	if !k.AllBuckets && len(k.Buckets) == 0 {
		return nil, invalid("say what the key is for: some folders, or all")
	}
	args := []string{"s3", "key", "add", k.Name, "--user", who}
	for _, b := range k.Buckets {
		args = append(args, "--bucket", b)
	}
	if k.AllBuckets {
		args = append(args, "--all-buckets")
	}
	if k.ReadOnly {
		args = append(args, "--read-only")
	}
	added, err := call(r, admin.AddS3Key, k)
	if err != nil {
		return nil, err
	}
	if r.user.Person() {
		if err := r.s.o.Users.RecordKey(r.Context(), r.user.account, added.ID); err != nil {
			return nil, fmt.Errorf("revoke the key %s, and add it again: %w", k.Name, err)
		}
	}
	return report("The key "+k.Name, outcome{
		Text: append([]string{"It logs in here, and to S3. Its secret is not shown again."}, added.Warnings...),
		Copy: added.Exports(), Command: admin.CommandLine(args...), Back: "/access",
	}), nil
}

func revokeKey(r *request) (reply, error) {
	name := r.field("name")
	command := admin.CommandLine("s3", "key", "remove", name)
	if !r.confirmed() {
		return r.ask("Revoke the key "+name+"?", question{
			Text:    []string{"Its logins end within a second, and so do its access to S3 and all links that it has signed."},
			Command: command, Button: "Revoke", Danger: true, Back: "/access",
		}), nil
	}
	_, err := call(r, admin.RemoveS3Key, admin.S3Key{Name: name})
	return done("/access", "Revoked the key "+name+".", command), err
}

func revokeToken(r *request) (reply, error) {
	list, err := call(r, admin.ListTokens, admin.None{})
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(list, func(m trust.Member) bool { return m.ID == r.field("id") })
	if i < 0 {
		return nil, missing("there is no such token")
	}
	m := list[i]
	if m.Role == "node" && m.Addr != "" {
		return nil, invalid("this is the node %s: drain and remove it on the page of the cluster", m.Name)
	}
	text, command := "It has not been used, and then cannot be.", admin.CommandLine("token", "remove", m.ID)
	if m.Name != "" {
		text = "The machine " + m.Name + " loses its access, and programs on its mounts get errors."
	}
	if m.Reusable {
		text = "All machines that it has admitted lose their access, and programs on their mounts get errors."
	}
	if !r.confirmed() {
		return r.ask("Revoke the token "+m.ID+"?",
			question{Text: []string{text}, Command: command, Button: "Revoke", Danger: true, Back: "/access"}), nil
	}
	_, err = call(r, admin.RevokeToken, admin.TokenRequest{ID: m.ID})
	return done("/access", "Revoked the token "+m.ID+".", command), err
}

func setSecret(r *request) (reply, error) {
	q := admin.SecretRequest{Name: r.field("name"), Value: r.PostForm.Get("value")}
	owner, err := r.user.userID(strings.TrimSpace(r.field("owner")))
	if err != nil {
		return nil, err
	}
	q.Owner = owner
	if err := script.CheckSecretName(q.Name); err != nil {
		return nil, invalid("%v", err)
	}
	// A question would have to send the value back to the browser.
	list, err := call(r, admin.ListSecrets, admin.None{})
	if err != nil {
		return nil, err
	}
	if r.field("replace") == "" && slices.ContainsFunc(list, func(s funcapi.SecretInfo) bool { return s.Name == q.Name }) {
		return nil, invalid("the secret %s has a value; choose to replace it, which loses that value", q.Name)
	}
	if _, err = call(r, admin.AddSecret, q); fs.KindOf(err) == fs.KindOther {
		err = invalid("%v", err) // the value is unfit
	}
	return done("/access", "The secret "+q.Name+" is set.",
		admin.CommandLine("secret", "add", q.Name, "--owner", fmt.Sprint(owner))), err
}

func deleteSecret(r *request) (reply, error) {
	name := r.field("name")
	command := admin.CommandLine("secret", "remove", name)
	if !r.confirmed() {
		return r.ask("Delete the secret "+name+"?", question{
			Text:    []string{"Its value is gone for good, and the functions that read it fail."},
			Command: command, Button: "Delete", Danger: true, Back: "/access",
		}), nil
	}
	_, err := call(r, admin.RemoveSecret, admin.SecretRequest{Name: name})
	return done("/access", "Deleted the secret "+name+".", command), err
}
