package console

var fileRoutes = []route{
	{"GET /files/{path...}", reader, browse},
	{"GET /download/{path...}", reader, download},
	{"GET /image/{path...}", reader, image},
	{"GET /media/{path...}", reader, media},
	{"GET /zip/{path...}", reader, downloadZip},
	{"POST /zip/{path...}", reader, downloadZip}, // a selection may be too long for a URL
	{"GET /trash/{path...}", reader, trash},
	{"GET /size/{path...}", reader, sizePage},
	{"GET /attention/{path...}", reader, folderAttention},
	{"POST /share/{path...}", reader, share},
	{"POST /unshare/{path...}", reader, revokePublicLink},
	{"POST /upload/{path...}", writer, uploadForm},
	{"POST /put/{path...}", writer, put},
	{"POST /put-folder/{path...}", writer, putFolder},
	{"POST /mkdir/{path...}", writer, mkdir},
	{"POST /rename/{path...}", writer, rename},
	{"POST /move/{path...}", writer, move},
	{"POST /delete/{path...}", writer, remove},
	{"POST /undelete/{path...}", writer, undelete},
	{"POST /restore/{path...}", writer, restore},
	{"POST /undo/{path...}", administrator, undoPath},
}
