package console

import "slices"

// A role is what a route demands; see user.has.
type role int

const (
	anybody       role = iota
	reader             // is logged in
	writer             // is no viewer, and has no read-only key
	author             // is a writer, and has no key that leaves out the folder of the scripts
	person             // has an account
	viewer             // sees everything
	administrator      // has that role, or has logged in with a link
)

// A route's handler checks what its role does not say: permissions and grants for paths, and the
// owner for functions.
type route struct {
	pattern string
	role    role
	handle  func(*request) (reply, error)
}

// routes lists all that the console serves. A GET changes nothing.
var routes = slices.Concat(siteRoutes, fileRoutes, linkRoutes, functionRoutes)

var siteRoutes = []route{
	{"GET /static/{name}", anybody, static},
	{"GET /login", anybody, confidential(loginPage)},
	{"GET /login/link", anybody, confidential(linkPage)},
	{"POST /login/link", anybody, confidential(loginWithLink)},
	{"POST /login", anybody, confidential(loginWithSecret)},
	{"GET /invitation", anybody, confidential(invitationPage)},
	{"POST /invitation", anybody, confidential(acceptInvitation)},
	{"GET /public/{path...}", anybody, sharedFile},
	{"POST /logout", reader, logout},
	{"GET /pulse", reader, pulse},
	{"GET /", reader, notFound},

	{"GET /{$}", reader, overview},
	{"GET /flow", reader, flow},

	{"GET /cluster", viewer, cluster},
	{"GET /cluster/{node}", viewer, nodePage},
	{"POST /cluster/add", administrator, addMachine},
	{"POST /cluster/{node}/drain", administrator, drain},
	{"POST /cluster/{node}/remove", administrator, removeNode},

	{"GET /history", viewer, history},
	{"POST /history/on", administrator, startHistory},
	{"POST /history/snapshot", administrator, takeSnapshot},
	{"POST /history/snapshot/delete", administrator, deleteSnapshot},
	{"POST /history/quota", administrator, setQuota},

	{"GET /permissions/{path...}", reader, permissionsPage},
	{"POST /permissions/{path...}", writer, setPermissions},
	{"POST /chown/{path...}", writer, chown},
	{"POST /grant/{path...}", writer, grantAccess},
	{"POST /revoke/{path...}", writer, revokeAccess},
	{"GET /shared", person, sharedPage},

	{"GET /account", person, accountPage},
	{"POST /account/password", person, changePassword},
	{"POST /account/key", person, addOwnKey},
	{"POST /account/key/revoke", person, revokeOwnKey},
	{"POST /account/links/revoke", person, revokeLinks},

	{"GET /users", administrator, usersPage},
	{"POST /users", administrator, addUser},
	{"GET /users/{user}", administrator, userPage},
	{"POST /users/{user}", administrator, changeUser},
	{"POST /users/{user}/invite", administrator, inviteUser},
	{"POST /users/{user}/suspend", administrator, suspendUser},
	{"POST /users/{user}/resume", administrator, resumeUser},
	{"POST /users/{user}/remove", administrator, removeUser},
	{"POST /groups/remove", administrator, removeGroup},

	{"GET /access", administrator, access},
	{"POST /access/key", administrator, addKey},
	{"POST /access/key/revoke", administrator, revokeKey},
	{"POST /access/token/revoke", administrator, revokeToken},
	{"POST /access/secret", administrator, setSecret},
	{"POST /access/secret/delete", administrator, deleteSecret},
}
