package web

var functionRoutes = []route{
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
	{"GET /pick/{path...}", author, pickFile},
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
}
