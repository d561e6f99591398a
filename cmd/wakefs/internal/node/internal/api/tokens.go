package api

import (
	"cmp"
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/mount/account"
)

// tokenHandlers serve `wakefs token` and admit machines that present a token.
type tokenHandlers struct {
	trust   *trust.Authority
	session fs.Meta
	files   *client.Client
	users   *account.Store
}

// tokenNew creates a token.
func (h *tokenHandlers) tokenNew(ctx context.Context, q admin.TokenRequest) (admin.Token, error) {
	forever := q.Reusable && q.Expires == 0
	if !forever && (q.Expires <= 0 || q.Expires > admin.MaxTokenLife) {
		return admin.Token{}, fs.Errorf("token", fs.KindInvalid, "",
			"invalid token lifetime %v: expected more than 0 and at most %v", q.Expires, admin.MaxTokenLife)
	}
	role, ok := trust.RoleOf(cmp.Or(q.Role, "mount"))
	if !ok {
		return admin.Token{}, fs.Errorf("token", fs.KindInvalid, "", "invalid role %q: expected mount or node", q.Role)
	}
	if err := q.Check(role); err != nil {
		return admin.Token{}, fs.E("token", fs.KindInvalid, "", err)
	}
	if q.Folder != "" {
		return h.tokenForFolder(ctx, q)
	}
	text, m, err := h.trust.TokenWith(ctx, role, q.Expires, q.Terms)
	return admin.Token{Text: text, Member: m}, err
}

func (h *tokenHandlers) tokenRevoke(ctx context.Context, q admin.TokenRequest) (struct{}, error) {
	return struct{}{}, h.trust.Revoke(ctx, q.ID)
}

func (h *tokenHandlers) tokenList(ctx context.Context, _ struct{}) ([]trust.Member, error) {
	return h.trust.List(ctx)
}

func (h *tokenHandlers) admit(ctx context.Context, q trust.Request) (trust.Answer, error) {
	return h.trust.Admit(ctx, q)
}
