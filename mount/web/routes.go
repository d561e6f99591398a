package web

import "slices"

// A role is what a route demands. Each includes the ones before it.
type role int

const (
	anybody       role = iota
	reader             // is logged in
	writer             // has a key that is not read-only
	author             // has such a key for the folder of the scripts
	administrator      // has logged in with a link
)

// A route's handler checks what its role does not say: permissions and grants for paths, and the
// owner for functions.
type route struct {
	pattern string
	role    role
	handle  func(*request) (reply, error)
}

// routes lists all that the console serves. A GET changes nothing.
var routes = slices.Concat(siteRoutes, fileRoutes, functionRoutes)

var siteRoutes = []route{
	{"GET /static/{name}", anybody, static},
	{"GET /login", anybody, loginPage},
	{"GET /login/link", anybody, linkPage},
	{"POST /login/link", anybody, loginWithLink},
	{"POST /login", anybody, loginWithKey},
	{"POST /logout", reader, logout},
	{"GET /pulse", reader, pulse},
	{"GET /", reader, notFound},

	{"GET /{$}", reader, overview},
	{"GET /flow", reader, flow},

	{"GET /cluster", administrator, cluster},
	{"GET /cluster/{node}", administrator, nodePage},
	{"POST /cluster/add", administrator, addMachine},
	{"POST /cluster/{node}/drain", administrator, drain},
	{"POST /cluster/{node}/remove", administrator, removeNode},

	{"GET /history", administrator, history},
	{"POST /history/on", administrator, startHistory},
	{"POST /history/snapshot", administrator, takeSnapshot},
	{"POST /history/snapshot/delete", administrator, deleteSnapshot},
	{"POST /history/quota", administrator, setQuota},

	{"GET /access", administrator, access},
	{"POST /access/key", administrator, addKey},
	{"POST /access/key/revoke", administrator, revokeKey},
	{"POST /access/token/revoke", administrator, revokeToken},
	{"POST /access/secret", administrator, setSecret},
	{"POST /access/secret/delete", administrator, deleteSecret},
}
