package web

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
var routes = []route{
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

	{"GET /files/{path...}", reader, browse},
	{"GET /download/{path...}", reader, download},
	{"GET /image/{path...}", reader, image},
	{"POST /share/{path...}", reader, share},
	{"POST /upload/{path...}", writer, uploadForm},
	{"POST /put/{path...}", writer, put},
	{"POST /mkdir/{path...}", writer, mkdir},
	{"POST /rename/{path...}", writer, rename},
	{"POST /delete/{path...}", writer, remove},
	{"POST /restore/{path...}", writer, restore},
	{"POST /undo/{path...}", administrator, undoPath},

	{"GET /functions", reader, functions},
	{"GET /functions/{name}", reader, function},
	{"GET /functions/{name}/log", reader, functionLog},
	{"GET /functions/{name}/calls/{id}", reader, callPage},
	{"GET /functions/{name}/source", reader, source},
	{"POST /functions/{name}/retry", writer, retry},
	{"POST /functions/{name}/drop", writer, drop},
	{"POST /functions/{name}/cancel", writer, cancel},
	{"GET /new-function", author, newFunction},
	{"GET /functions/{name}/edit", author, editor},
	{"POST /functions/{name}/edit", author, submitDraft},
	{"GET /functions/{name}/values", author, changeValues},
	{"POST /functions/{name}/values", author, changeValues},
	{"POST /functions/{name}/upgrade", author, upgrade},
	{"POST /functions/{name}/rollback", author, rollback},
	{"POST /functions/{name}/disable", author, setDisabled(true)},
	{"POST /functions/{name}/enable", author, setDisabled(false)},
	{"POST /functions/{name}/run", author, runOver},
	{"POST /functions/{name}/undo", administrator, undoFunction},
	{"POST /functions/{name}/remove", administrator, removeFunction},

	{"GET /library", reader, library},
	{"GET /library/{sample}", reader, installSample},
	{"POST /library/{sample}", author, installSample},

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
