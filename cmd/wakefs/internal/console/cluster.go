package console

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

type clusterData struct {
	admin.Status
	Repair    repair
	NodePart  part[admin.Node]
	MountPart part[admin.Mount]
	Coding    []string

	ProblemPart, RemarkPart part[admin.Problem]
}

func cluster(r *request) (reply, error) {
	st, err := r.status()
	d := &clusterData{
		Status: st, Repair: r.s.repairs.describe(&st), NodePart: paginate(r, "nodes", st.Nodes, 50),
		MountPart:   paginate(r, "mounts", st.Mounts, 50),
		ProblemPart: paginate(r, "problems", st.Problems, problemsPage),
		RemarkPart:  paginate(r, "notes", st.Remarks, problemsPage),
	}
	for _, g := range st.Groups {
		if g.Writable && !slices.Contains(d.Coding, g.Scheme) {
			d.Coding = append(d.Coding, g.Scheme)
		}
	}
	return &page{template: "cluster", Title: "Cluster", Section: "cluster", Live: true, Data: d}, err
}

// node returns the node that the URL names, and the status that has the node.
func (r *request) node() (admin.Node, admin.Status, error) {
	st, err := r.status()
	i := slices.IndexFunc(st.Nodes, func(n admin.Node) bool { return n.ID == r.PathValue("node") })
	if err == nil && i < 0 {
		err = missing("the cluster has no such node")
	}
	if err != nil {
		return admin.Node{}, st, err
	}
	return st.Nodes[i], st, nil
}

func nodeURL(n *admin.Node) string { return "/cluster/" + url.PathEscape(n.ID) }

func nodeLabel(n *admin.Node) string {
	if n.Addr == "" {
		return n.Name
	}
	return n.Name + " (" + n.Addr + ")"
}

func nodePage(r *request) (reply, error) {
	n, st, err := r.node()
	if err != nil {
		return nil, err
	}
	problems := slices.DeleteFunc(slices.Clone(st.Problems), func(p admin.Problem) bool { return p.Node != n.ID })

	var explained []admin.Explained
	if st.Leader != "" { // only a leader knows the disks
		explained, err = call(r, admin.Explain, admin.ExplainRequest{What: n.ID})
	}
	var disks []diskScore
	for _, disk := range explained {
		disks = append(disks, diskScore{disk})
	}
	return &page{template: "node", Title: nodeLabel(&n), Section: "cluster", Live: true, Data: struct {
		admin.Node
		HasLeader bool
		Problems  part[admin.Problem]
		Scores    part[diskScore]
	}{n, st.Leader != "", paginate(r, "problems", problems, problemsPage), paginate(r, "page", disks, 12)}}, err
}

func addMachine(r *request) (reply, error) {
	st, err := r.status()
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(st.Nodes, func(n admin.Node) bool { return n.Addr != "" && !n.Unresponsive })
	if i < 0 {
		return nil, invalid("no other machine can reach this node; start it with `wakefs up --listen 0.0.0.0:7400` first")
	}
	q := admin.TokenRequest{Role: r.field("role"), Expires: 24 * time.Hour}
	command := []string{"token", "add", "--all-files"}
	if q.Role == "node" {
		command = []string{"token", "add", "--role", "node"}
	}
	if r.PostForm.Has("folder") {
		q.Folder, q.User = r.field("folder"), strings.TrimSpace(r.field("user"))
		if q.Folder == "" {
			return nil, invalid("name the machine's folder, such as /inbox/lab")
		}
		command = []string{"token", "add", "--folder", q.Folder}
	}
	if q.User != "" {
		command = append(command, "--user", q.User)
	}
	if a := r.user.directory().Named(q.User); a != nil { // before a user of the node with that name
		q.User = accesskey.FormatIdentity(a.UID, a.GIDs)
	}

	t, err := call(r, q.Method(), q)
	line := admin.CommandLine("mount", st.Nodes[i].Addr, "/mnt/wakefs", "--token", t.Text)
	if q.Role == "node" {
		line = admin.CommandLine("up", "--data", "/srv/wakefs", "--mount", "/mnt/wakefs", "--listen", "0.0.0.0:7400",
			"--join", st.Nodes[i].Addr, "--token", t.Text)
	}
	text := []string{"Run this on the new machine within 24 hours. The token admits one machine, and is not shown again."}
	if q.Folder != "" {
		text = append(text, "It reaches only "+t.Member.Folder+", as "+r.user.UserName(t.Member.UID)+".")
	}
	if t.Warning != "" {
		text = append(text, t.Warning)
	}
	return report("Add a machine", outcome{Text: text, Copy: line, Command: admin.CommandLine(command...), Back: "/cluster"}), err
}

func drain(r *request) (reply, error) {
	n, _, err := r.node()
	if err != nil {
		return nil, err
	}
	q := admin.NodeRequest{Node: n.ID, Undo: r.field("undo") != ""}
	text, command := "The node is draining.", admin.CommandLine("node", "drain", n.ID)
	if q.Undo {
		text, command = "The node takes new data again.", command+" --undo"
	} else if !r.confirmed() {
		stored := size(n.Stored)
		if n.Unresponsive { // it reports no size
			stored = "the data"
		}
		return r.ask("Drain "+nodeLabel(&n)+"?", question{
			Text: []string{fmt.Sprintf("This moves %s from its %s to the other nodes. It can be removed afterwards.",
				stored, count(n.Disks, "disk"))},
			Command: command, Button: "Drain", Back: nodeURL(&n),
		}), nil
	}
	_, err = call(r, admin.DrainNode, q)
	return done(nodeURL(&n), text, command), err
}

func removeNode(r *request) (reply, error) {
	n, _, err := r.node()
	if err != nil {
		return nil, err
	}
	q := admin.NodeRequest{Node: n.ID, Lost: r.field("lost") != ""}
	text, command := "It holds no data that is still needed.", admin.CommandLine("node", "remove", n.ID)
	if q.Lost {
		command += " --lost"
		text = fmt.Sprintf("This gives up its %s, and rebuilds their shards from the other nodes. "+
			"It is refused if files would be lost.", count(n.Disks, "disk"))
	}
	if q.Lost && n.Rebuild != nil {
		text += " " + n.Rebuild.String()
	}
	if !r.confirmed() {
		return r.ask("Remove "+nodeLabel(&n)+"?", question{
			Text: []string{text, "The node cannot come back without joining anew."}, Command: command, Button: "Remove",
			Danger: true, Back: nodeURL(&n),
		}), nil
	}
	_, err = call(r, admin.RemoveNode, q)
	return done("/cluster", "Removed "+nodeLabel(&n)+".", command), err
}
