package web

var fileRoutes = []route{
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
}
