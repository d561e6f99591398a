package e2e

import "testing"

// TestIndexWithVolumes takes over a full index without volumes, and searches as the sample says.
func TestIndexWithVolumes(t *testing.T) {
	n := newNode(t)
	n.start()
	n.script("%s", `cd mnt; mkdir -p docs index/files index/words
		echo garden | tee docs/1.txt > docs/2.txt
		for i in $(seq 1000); do echo 1 garden > index/files/%2Fdocs%2F$i.txt; done
		printf '1 /docs/%s.txt\n' $(seq 1000) > index/words/garden`)
	n.ok("function", "install", "wordindex", "--yes")

	n.write("docs/new.txt", "garden garden garden")
	n.ok("function", "wait")
	n.script("echo garden >> mnt/docs/1.txt; rm mnt/docs/2.txt")
	n.ok("function", "wait")

	const want = "3 /docs/new.txt\n2 /docs/1.txt\n1000"
	if got := n.script("sort -rn mnt/index/words*/garden | sed -n '1,2p;$='"); got != want {
		t.Errorf("the search finds\n%s", got)
	}
	n.expect("index/words2/garden", "3 /docs/new.txt\n")
}

// TestTableThatStartsInColumnB converts it with the sample csv2json.
func TestTableThatStartsInColumnB(t *testing.T) {
	n := newNode(t)
	n.start()
	n.ok("function", "install", "csv2json", "--yes")
	n.write("inbox/b.csv", ";name;city;\n;Ada;Ulm;\n")
	n.ok("function", "wait")
	n.expect("outbox/b.json", "[\n  {\"name\": \"Ada\", \"city\": \"Ulm\"}\n]\n")
}
