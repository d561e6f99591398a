package web_test

var functionUses = map[string]use{
	"GET /functions":                   {readOnlyKey, "/functions", "", 200},
	"GET /functions/{name}":            {readOnlyKey, "/functions/mine", "", 200},
	"GET /functions/{name}/log":        {readOnlyKey, "/functions/mine/log", "", 200},
	"GET /functions/{name}/calls/{id}": {readOnlyKey, "/functions/mine/calls/ID", "", 200},
	"GET /functions/{name}/source":     {scriptKey, "/functions/mine/source", "", 200},
	"POST /functions/{name}/retry":     {narrowKey, "/functions/mine/retry?id=999", "", 404},
	"POST /functions/{name}/drop":      {narrowKey, "/functions/mine/drop", "", 200},
	"POST /functions/{name}/cancel":    {narrowKey, "/functions/mine/cancel?id=x", "", 400},
	"GET /new-function":                {scriptKey, "/new-function?name=fresh", "", 303},
	"GET /functions/{name}/edit":       {scriptKey, "/functions/mine/edit", "", 200},
	"POST /functions/{name}/edit":      {scriptKey, "/functions/mine/edit", "do=save&text=broken", 409},
	"GET /pick/{path...}":              {scriptKey, "/pick/home", "", 200},
	"GET /functions/{name}/values":     {scriptKey, "/functions/mine/values", "", 200},
	"POST /functions/{name}/values":    {scriptKey, "/functions/mine/values", "", 303},
	"POST /functions/{name}/upgrade":   {scriptKey, "/functions/mine/upgrade", "", 400},
	"POST /functions/{name}/rollback":  {scriptKey, "/functions/mine/rollback?version=VERSION", "", 303},
	"POST /functions/{name}/disable":   {scriptKey, "/functions/mine/disable", "", 303},
	"POST /functions/{name}/enable":    {scriptKey, "/functions/mine/enable", "", 303},
	"POST /functions/{name}/run":       {scriptKey, "/functions/mine/run", "over=/**", 200},
	"POST /functions/{name}/undo":      {administrator, "/functions/mine/undo?version=VERSION", "", 200},
	"POST /functions/{name}/remove":    {administrator, "/functions/mine/remove", "", 200},

	"GET /library":           {readOnlyKey, "/library", "", 200},
	"GET /library/{sample}":  {readOnlyKey, "/library/mirror", "", 200},
	"POST /library/{sample}": {scriptKey, "/library/thumbnail", "name=x&value.In=/home&value.Size=big", 400},
}
