package node

import (
	"context"
	"fmt"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/api"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/mount/hold"
	"github.com/wakefs/wakefs/mount/s3"
)

// credentials returns everything in the metadata that gives access from outside the nodes.
func (n *Node) credentials(ctx context.Context) (list []api.Credential, err error) {
	add := func(id hold.ID, name, format string, args ...any) {
		list = append(list, api.Credential{ID: id, Name: name, What: fmt.Sprintf(format, args...)})
	}

	d, err := n.users.Current(ctx)
	if err != nil {
		return nil, err
	}
	for _, u := range d.Users {
		add(u.HoldID(), "user:"+u.Name, "logs in, as %s", u.Role)
	}

	keys, err := n.s3.keys.List(ctx)
	if err != nil {
		return nil, err
	}
	for _, k := range keys {
		buckets := strings.Join(k.Buckets, ", ")
		if k.AllBuckets {
			buckets = "all buckets"
		}
		add(hold.Key(k.ID), "key:"+k.Name, "S3 as uid %d, for %s", k.UID, buckets)
	}

	members, err := n.session.Members(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range members {
		if trust.MayBeHeld(m) {
			add(hold.Token(m.ID), "token:"+m.ID, "%s", describeToken(&m))
		}
	}

	links, err := n.uploadLinks().List(ctx)
	if err != nil {
		return nil, err
	}
	for _, l := range links {
		if l.State != admin.LinkExpired {
			add(hold.Link(l.ID), "link:"+l.ID, "uploads to %s", l.Folder)
		}
	}

	err = s3.EachPublicBucket(ctx, n.session, func(name string, folder fs.Ino) {
		add(hold.Bucket(folder), "bucket:"+name, "reading without a key")
	})
	return list, err
}

func describeToken(m *fs.Member) string {
	switch {
	case m.Joined != 0:
		return "the machine " + m.Name
	case m.Role == fs.NodeMember:
		return "admits a node"
	case m.Reusable:
		return "admits any number of machines"
	}
	return "admits a machine"
}

// followHolds lets the member list refuse the tokens that are held.
func (n *Node) followHolds(list *hold.List) {
	n.trust.FollowHolds(func(ctx context.Context, members []fs.Member) (trust.Holds, error) {
		held, err := list.Current(ctx)
		holds := trust.Holds{Members: map[string]bool{}, Any: len(held) > 0}
		if !holds.Any {
			return holds, err
		}
		for _, m := range members {
			holds.Members[m.ID] = held[hold.Token(m.ID)]
		}
		return holds, nil
	})
}
