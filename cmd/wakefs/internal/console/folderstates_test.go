package console

import (
	"context"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
)

// requestTo returns an administrator's request to a leader that has one function, and serves only
// some calls.
func requestTo(t *testing.T, calls map[string]error) *request {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	leader := wire.NewServer(wire.ServerOptions{})
	for name, err := range calls {
		leader.Handle(name, func(context.Context, []byte) ([]byte, error) { return nil, err })
	}
	go func() { _ = leader.Serve(l) }() // it ends with Close
	t.Cleanup(func() { _ = leader.Close(context.Background()) })

	node := admin.Dial(l.Addr().String())
	t.Cleanup(node.Close)
	s := &Server{o: Options{Node: node}}
	s.acted.Store(new(time.Time))
	s.status.fetch = func(context.Context) (st admin.Status, _ error) { return st, nil }
	s.activity.fetch = func(context.Context) ([]admin.Activity, error) {
		return []admin.Activity{{Name: "f", On: []string{"arrive /in/*"}}}, nil
	}
	return &request{Request: httptest.NewRequest("GET", "/files/in", nil), s: s, user: new(user)}
}

func TestErrorAboutStatesShows(t *testing.T) {
	r := requestTo(t, map[string]error{string(admin.ShowFolder): fs.KindCorrupt})
	folder := &folderData{place: place{Path: "/in"}, Watched: true}
	folder.Rows = rowsOf([]fs.Dirent{{Name: "a"}})
	folder.addStates(r, new(folderStates))

	var line strings.Builder
	if err := templates().ExecuteTemplate(&line, "attentionLine", folder); err != nil {
		t.Fatal(err)
	}
	if strings.TrimSpace(line.String()) == "" || folder.Rows[0].Outcome != nil {
		t.Errorf("the folder has the line %q and the state %v", &line, folder.Rows[0].Outcome)
	}
	if new(fileData).addResults(r, "/in/a") == nil {
		t.Error("a file's page has no error")
	}
}
