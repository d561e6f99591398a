package console_test

import (
	"regexp"
	"strings"
)

// viewing checks that a viewer sees the cluster's pages, but no form that would be refused.
func viewing(w *world) {
	t, v := w.t, w.addUser("name=watcher&role=viewer")
	w.admin.post("/history/snapshot", "name=viewed").want(t, 303, "")
	w.admin.post("/history/quota", "folder=/triggers&size=1GiB").want(t, 303, "")
	node := regexp.MustCompile(`/cluster/[^"]+`).FindString(v.get("/cluster").text)
	for target, text := range map[string]string{
		"/": "Throughput", "/cluster": "A score", node: "Half at 100 ms", "/history": "viewed",
	} {
		_, content, _ := strings.Cut(v.get(target).want(t, 200, text).text, "<main")
		if strings.Contains(content, "<button") {
			t.Errorf("%s has a button for a viewer", target)
		}
	}
}
