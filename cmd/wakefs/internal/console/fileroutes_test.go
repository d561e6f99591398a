package console_test

var fileUses = map[string]use{
	"GET /files/{path...}":       {readOnlyKey, "/files/home/in/good", "", 200},
	"GET /download/{path...}":    {readOnlyKey, "/download/home/in/good", "", 200},
	"GET /image/{path...}":       {readOnlyKey, "/image/home/in/good", "", 303},
	"POST /share/{path...}":      {readOnlyKey, "/share/home/in/good", "for=1h", 200},
	"POST /upload/{path...}":     {narrowKey, "/upload/home", "", 400},
	"POST /put/{path...}":        {narrowKey, "/put/home/put?replace=yes", "text", 204},
	"POST /mkdir/{path...}":      {narrowKey, "/mkdir/home", "name=new", 303},
	"POST /rename/{path...}":     {narrowKey, "/rename/home/in/good", "to=bad", 409},
	"POST /delete/{path...}":     {narrowKey, "/delete/home/in", "", 200},
	"POST /restore/{path...}":    {narrowKey, "/restore/.past/before/home/in/good?to=/home/in/good", "", 200},
	"GET /media/{path...}":       {readOnlyKey, "/media/home/in/good", "", 400},
	"GET /zip/{path...}":         {readOnlyKey, "/zip/home", "", 200},
	"POST /zip/{path...}":        {readOnlyKey, "/zip/home", "item=in", 200},
	"GET /trash/{path...}":       {readOnlyKey, "/trash/", "", 200},
	"GET /size/{path...}":        {readOnlyKey, "/size/home", "", 200},
	"GET /attention/{path...}":   {readOnlyKey, "/attention/home/in", "", 200},
	"POST /put-folder/{path...}": {narrowKey, "/put-folder/home/empty", "", 204},
	"POST /move/{path...}":       {narrowKey, "/move/home/in", "item=good", 200},
	"POST /undelete/{path...}":   {narrowKey, "/undelete/home", "item=gone&deletion=1+2+1", 404},
	"POST /undo/{path...}":       {administrator, "/undo/home", "since=1h", 200},
}
