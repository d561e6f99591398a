package model

import (
	"html"
	"io"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
)

// This judge of an office compares what the console's pages say about access with what the kernel
// allows.

var (
	noticeText = regexp.MustCompile(`<div id="notice"[^>]*><strong>([^<]*)`)
	holdersAre = regexp.MustCompile(`apart from the owner: (.*?)\. Who can change something: (.*?)\.( |$)`)
	rowReach   = regexp.MustCompile(`<bdi>([^<]*)</bdi></a>.*<b class="[^"]+">([^<]*)</b>`)
)

// notice is post as the pages' script sends it. It returns what the console says it has done.
func (w *world) notice(by party, verb, p string, form url.Values) (string, error) {
	target := url.URL{Scheme: "http", Host: w.Console, Path: "/" + verb + w.shared(p)}
	req, err := http.NewRequest("POST", target.String(), strings.NewReader(form.Encode()))
	if err != nil {
		return "", err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Wakefs-Script", "yes")
	res, err := w.browserOf(w.office.user(by)).Do(req)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	page, err := io.ReadAll(res.Body)
	if err != nil {
		return "", err
	}
	match := noticeText.FindSubmatch(page)
	if match == nil {
		return "", faultf("intent: the console refuses "+w.kind(), "%s posts %v to /%s/%s: %s", nameOf(by), form, verb, p, res.Status)
	}
	return html.UnescapeString(string(match[1])), nil
}

// judgeHolders checks that the notice about a share names exactly the people who can read, and who
// can change, anything at or below its path.
func (w *world) judgeHolders(top, notice string) error {
	match := holdersAre.FindStringSubmatch(notice)
	if match == nil {
		if owner := w.intent[top].owner; owner != administrator && w.reads(owner, top, w.intent[top]) != must {
			return nil // she may have ended her own way there
		}
		return faultf("pages: the console does not say who has access", "%q", notice)
	}
	for _, person := range persons {
		if person == w.intent[top].owner || w.isGone(person) {
			continue
		}
		for i, usable := range []func(party, []string) ([]string, error){w.readable, w.changeable} {
			paths, err := usable(person, w.intent.below(top))
			if err != nil {
				return err
			}
			list := match[i+1]
			isListed := list == "everybody" || strings.HasPrefix(list, "everybody (") ||
				slices.Contains(strings.Fields(strings.ReplaceAll(list, ",", " ")), w.office.name(person))
			isCut := !isListed && strings.HasSuffix(list, " more")
			if isListed != (len(paths) > 0) && !isCut {
				return faultf("pages: the console names other people than the kernel admits", "%s uses %q: %q", person, paths, notice)
			}
		}
	}
	return nil
}

// readers returns the people who can read each path.
func (w *world) readers(paths []string) (map[string][]party, error) {
	readers := map[string][]party{}
	for _, person := range persons {
		readable, err := w.readable(person, paths)
		if err != nil {
			return nil, err
		}
		for _, p := range readable {
			readers[p] = append(readers[p], person)
		}
	}
	return readers, nil
}

// judgeRows checks the labels "private" and "open to all" on the page of one folder. The folders
// take turns.
func (w *world) judgeRows() error {
	folders := slices.DeleteFunc(w.intent.paths(), func(p string) bool { return !w.intent[p].isDir })
	dir := folders[len(w.taken)%len(folders)]
	page, err := w.console(root, "GET", url.URL{Path: "/files" + w.shared(dir)}, "")
	if err != nil {
		return err
	}
	labels := map[string]string{}
	for _, row := range rowReach.FindAllStringSubmatch(page.output, -1) {
		labels[path.Join(dir, row[1])] = row[2]
	}
	entries := slices.DeleteFunc(w.intent.paths(), func(p string) bool { return path.Dir(p) != dir })
	readers, err := w.readers(entries)
	if err != nil {
		return err
	}
	for _, p := range entries {
		isColleague := func(person party) bool {
			return person != w.intent[p].owner && !slices.Contains(w.intent.ownersAbove(p), person)
		}
		hasColleagues := slices.ContainsFunc(readers[p], isColleague)
		label := labels[p]
		if label == "" || label == "private" && hasColleagues || label == "open to all" && len(readers[p]) < len(persons) {
			return faultf("pages: a row has the wrong label after "+w.kind(), "%s is %q, and %v read it", p, label, readers[p])
		}
	}
	return nil
}

// judgeLockedOut checks that the notice of a move warns if a person has lost a share of her own.
// had is who has read each of the moved paths with such a share.
func (w *world) judgeLockedOut(had map[string][]party, notice string) error {
	for p, people := range had {
		for _, person := range people {
			readable, err := w.readable(person, []string{p})
			if err != nil {
				return err
			}
			if len(readable) == 0 && !strings.Contains(notice, w.office.name(person)) {
				return faultf("pages: a move ends a share without a warning", "%s cannot read %s: %q", person, p, notice)
			}
		}
	}
	return nil
}
