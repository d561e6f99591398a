package e2e

import (
	iofs "io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const repoRoot = "../../.."

// pagesOutsideDocs are the pages of the manual that are not in the directory docs.
var pagesOutsideDocs = []string{
	"README.md", "CHANGELOG.md", "cmd/wakefs/internal/node/FORMAT.md", "fs/node/admin/JSON.md", "cmd/wakefs/e2e/README.md",
}

// manualPages returns the text of the manual's pages below root, by path.
func manualPages(t *testing.T, root string) map[string]string {
	t.Helper()
	var paths []string
	for _, dir := range []string{"/docs", "/docs/reference"} {
		found, err := filepath.Glob(root + dir + "/*.md")
		if err != nil || len(found) == 0 {
			t.Fatalf("no manual in %s: %v", root+dir, err)
		}
		paths = append(paths, found...)
	}
	for _, page := range pagesOutsideDocs {
		paths = append(paths, root+"/"+page)
	}
	pages := map[string]string{}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		pages[path] = string(text)
	}
	return pages
}

var (
	markdownLink    = regexp.MustCompile(`\]\(([^)#:]*)(?:#([^)]*))?\)`)
	markdownHeading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor     = regexp.MustCompile(`[^a-z0-9 -]`)
)

// hasAnchor reports whether a Markdown page has a heading with this anchor, or an invisible anchor.
func hasAnchor(page, anchor string) bool {
	if strings.Contains(page, `<a id="`+anchor+`">`) {
		return true
	}
	for _, m := range markdownHeading.FindAllStringSubmatch(page, -1) {
		if strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor {
			return true
		}
	}
	return false
}

// checkLinks checks that each relative link in the manual below root has a target.
func checkLinks(t *testing.T, root string) {
	t.Helper()
	for path, text := range manualPages(t, root) {
		for _, m := range markdownLink.FindAllStringSubmatch(text, -1) {
			target, anchor := path, m[2]
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(path), m[1])
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: broken link: %v", path, err)
			} else if page, _ := os.ReadFile(target); anchor != "" && !hasAnchor(string(page), anchor) {
				t.Errorf("%s: %s has no heading #%s", path, target, anchor)
			}
		}
	}
}

func TestManualLinks(t *testing.T) { checkLinks(t, repoRoot) }

// goSource returns the repository's Go source: that of the tests, and that of the product.
func goSource(t *testing.T) (tests, product string) {
	t.Helper()
	var testSrc, productSrc strings.Builder
	err := filepath.WalkDir(repoRoot, func(path string, d iofs.DirEntry, err error) error {
		switch {
		case path == repoRoot+"/mnt" || path == repoRoot+"/.wakefs": // of `make run`
			return iofs.SkipDir
		case err != nil || d.IsDir() || !strings.HasSuffix(path, ".go"):
			return err
		}
		src, err := os.ReadFile(path)
		if strings.HasSuffix(path, "_test.go") {
			testSrc.Write(src)
		} else {
			productSrc.Write(src)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return testSrc.String(), productSrc.String()
}

// TestTroubleshootingQuotesExistingMessages checks that each message that the page quotes in its
// first column is in the source, where "…" and "N" stand for formatting verbs.
func TestTroubleshootingQuotesExistingMessages(t *testing.T) {
	_, product := goSource(t)
	product = regexp.MustCompile(`"\s*\+\s*"`).ReplaceAllString(product, "")
	page := manualPages(t, repoRoot)[repoRoot+"/docs/TROUBLESHOOTING.md"]
	quoted, placeholder := regexp.MustCompile("`([^`]+)`"), regexp.MustCompile(`…|\bN\b`)
	checked := 0
	for _, cell := range regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(page, -1) {
		for _, m := range quoted.FindAllStringSubmatch(cell, -1) {
			checked++
			if !regexp.MustCompile(placeholder.ReplaceAllString(regexp.QuoteMeta(m[1]), `.*`)).MatchString(product) {
				t.Errorf("TROUBLESHOOTING.md quotes %q, which the source does not contain", m[1])
			}
		}
	}
	if checked == 0 {
		t.Error("TROUBLESHOOTING.md quotes no messages")
	}
}

// TestManualNamesExistingCode checks the tests and source paths that the manual mentions. The
// paths that the changelog lists as removed must be gone, and all others must exist.
func TestManualNamesExistingCode(t *testing.T) {
	tests, _ := goSource(t)
	testName := regexp.MustCompile(`\bTest[A-Z]\w+`)
	sourcePath := regexp.MustCompile("`((?:fs|meta|chunks|mount|triggers|cmd|bench)/[\\w/.]+)`")
	removals := regexp.MustCompile(`(?m)^\| removed \| successor \|\n(?:\|.*\n)+`)
	firstCell := regexp.MustCompile(`(?m)^\|[^|]*`)
	for name, text := range manualPages(t, repoRoot) {
		text = removals.ReplaceAllStringFunc(text, func(table string) string {
			removed := strings.Join(firstCell.FindAllString(table, -1), "")
			for _, m := range sourcePath.FindAllStringSubmatch(removed, -1) {
				if _, err := os.Stat(filepath.Join(repoRoot, m[1])); !os.IsNotExist(err) {
					t.Errorf("%s lists %s as removed, but it exists", name, m[1])
				}
			}
			return firstCell.ReplaceAllString(table, "")
		})
		for _, test := range testName.FindAllString(text, -1) {
			if !strings.Contains(tests+text, "\nfunc "+test+"(") { // a page may show a test of its own
				t.Errorf("%s names the test %s, which does not exist", name, test)
			}
		}
		for _, m := range sourcePath.FindAllStringSubmatch(text, -1) {
			if _, err := os.Stat(filepath.Join(repoRoot, m[1])); err != nil {
				t.Errorf("%s names %s, which does not exist", name, m[1])
			}
		}
	}
}
