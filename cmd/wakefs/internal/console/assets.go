package console

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	iofs "io/fs"
	"maps"
	"net/http"
	"path"
	"slices"
	"sync"
	"time"
)

//go:embed templates static scripts styles
var assets embed.FS

// staticFiles are what /static serves, by name. The scripts are served as one file, and so are the
// styles.
var staticFiles = sync.OnceValue(func() map[string][]byte {
	files := map[string][]byte{
		"console.js":  joinAssets("scripts/*.js"),
		"console.css": joinAssets("styles/*.css"),
	}
	names, _ := iofs.Glob(assets, "static/*") // the pattern is valid
	for _, name := range names {
		files[path.Base(name)] = joinAssets(name)
	}
	return files
})

// joinAssets returns the contents of the files that match a pattern, in the order of their names.
func joinAssets(pattern string) (joined []byte) {
	names, _ := iofs.Glob(assets, pattern) // the pattern is valid
	for _, name := range names {
		b, _ := assets.ReadFile(name) // it is embedded
		joined = append(joined, b...)
	}
	return joined
}

// assetVersion changes with the static files, so that browsers can keep them.
var assetVersion = sync.OnceValue(func() string {
	sum := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(staticFiles())) {
		sum.Write(staticFiles()[name])
	}
	return fmt.Sprintf("%.6x", sum.Sum(nil))
})

func static(r *request) (reply, error) {
	name := r.PathValue("name")
	content, ok := staticFiles()[name]
	if !ok {
		return notFound(r)
	}
	r.w.Header().Set("Cache-Control", "max-age=604800")
	http.ServeContent(r.w, r.Request, name, time.Time{}, bytes.NewReader(content))
	return nil, nil
}
