package script

import (
	"strings"
	"testing"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/triggers/wake"
)

// temporaries holds names that programs generate, and documents names that users choose. Two spaces
// separate names.
const (
	temporaries = `
		a.pdf.part  A.PDF.PART  aBcD1234.pdf.part  a.pdf.crdownload  Unconfirmed 12345.crdownload  a.pdf.partial  a.pdf.opdownload
		a.pdf.download  a.pdf.download/a.pdf  a.pdf.download/Info.plist
		a.pdf.filepart  a.pdf.1a2b3c4d.partial  a.pdf.ocTransferId12345.part  .a.pdf.~4ef5  a.msi.~as9lp8
		.syncthing.a.pdf.tmp  ~syncthing~a.pdf.tmp  a.pdf.!sync  .a.pdf.x8Kd2Z  .numbers.AbCdEf  .~tmp~/a.pdf  a.jpg_exiftool_tmp
		a.txt~  .a.txt.swp  .a.txt.swo  .a.txt.swx  a.swp  .a.txt.kate-swp  #a.txt#  .#a.txt  .goutputstream-7XK2S1
		~$letter.docx  ~WRL0001.tmp  ~WRD0000.TMP  .~lock.letter.odt#  lu12345abcde.tmp
		letter.docx.sb-515b24a2-00Ug5l  letter.docx.sb-515b24a2-00Ug5l/x  (A Document Being Saved By Pages)/x
		._a.jpg  .DS_Store  Thumbs.db  THUMBS.DB  desktop.ini  Desktop.ini  a.pdf:Zone.Identifier
		.nfs000000000012345600000001  .fuse_hidden0000001200000001  .smbdeleteAAA12345  .afpDeleted49861  .sftpgo-upload.d3k1q2v7.a.pdf
		.davfs.tmp2e49c1  sedPmBCs8  sedDqJAbj  sed4x9qzk  XXG8db3z  XXLZZVUb  XXfzWbRX  CuKfB6u4  stxjAr2O  zi4yqC08
		a.txt.o8D6DQR  a.txt.rVp60XG  a.txt.oeNc7eR  letter.txt.KxTabq  tmpjrRSsM  tmpfileXq3b7Z  tmpbjjvz1lc  tmp.rmxd7cadgW  tmp.rmxd7cadgW/a.txt
		.unison.t.txt.9c3085e0c52176e8e33eb92f9a785bc4.unison.tmp  .unison.sub.9c3085e0c52176e8e33eb92f9a785bc4.unison.tmp/deep/e.txt
		a.iso.aria2  a.iso.aria2__temp  a.mp4.part-Frag12  a.mp4.ytdl  a.temp.mp4  a [x].f1.mp4  a.f137.mp4  a [x].f251.webm  a.laccdb  a.dwl2  a.iso.!qB  .in.a.html  .in.a.html.  .rsync-partial/a.pdf
		a.db-journal  a.sqlite3-wal  a.DB-shm  a.jpg_original  a.tiff_original  a.txt___jb_tmp___  x/.git/HEAD.lock  x.git/refs/heads/main.lock
		node_modules/.pk-bLjC8NeC/package.json  x.git/objects/a8/tmp_obj_HfDA7o  .Trash-1000/files/a.pdf  $RECYCLE.BIN/S-1/a.pdf  @eaDir/a.jpg/m.jpg  #recycle/a.pdf`
	documents = `
		a.pdf  sub/a.pdf  part  partial.csv  a.part1.rar  a.tmpl  template  tmp  temp.csv  .hidden  .gitignore  a.swf  a~b.txt  $a
		20260102  2026-01-02  a.tar.gz  download/a.pdf  .env  .config/x.json  Thumbs.dbx  a.backup  index.sample  C#  ~ada/a.txt
		#1.txt  two words.txt  ä.txt  exiftool_tmp.txt
		sedation  sedatives  SEDATIVES  STATIONS  a.OFFLINE  sediments  sedan2024  sed123456  XXLARGE1  XXLarge1  XXreport  XX12AB34  stations  stPeters  st. Ives  st_Alban  Cu-Ni.md
		zinfandel  a.log.1700000000  a.2026010203  frame.0000000005  a.config  a.Config  a.CONFIG  a.offline  a.original  a.3fa94c  a.123456
		Cargo.lock  yarn.lock  travel-journal  x/.git/HEAD  room.temp.csv  race.f1.mp4  race [x].mp4  letter_original  tmp/a.txt  tmp-notes.txt  node_modules/.bin/x
		12345600/letter.pdf  sedPmBCs8/a.txt  a~/b.txt  .my.config/a.txt  trash/a.pdf  partial/a.pdf`
)

func TestTemporary(t *testing.T) {
	spec, err := Parse("s", one("//wake:on arrive /in/** !/in/old/** !temporary"+body))
	if err != nil {
		t.Fatal(err)
	}
	if !doublestar.ValidatePattern(Temporary) {
		t.Fatal("malformed: ", Temporary)
	}
	for names, want := range map[string]bool{temporaries: false, documents: true} {
		for name := range strings.SplitSeq(strings.ReplaceAll(names, "\n", "  "), "  ") {
			name = strings.TrimSpace(name)
			if name != "" && spec.Wakes(wake.Arrive, "/in/"+name, "") != want {
				t.Errorf("%q wakes: %v", name, !want)
			}
		}
	}
	if not := spec.Rules[0].Exclude; len(not) != 2 || ExclusionText(not[0]) != "/in/old/**" ||
		ExclusionText(not[1]) != "temporary" {
		t.Errorf("%q", not)
	}
	wantError(t, "//wake:on arrive !temporary"+body, "s.go:1:1: the rule has only exclusions")
	wantError(t, "//wake:on arrive /** temporary"+body,
		`s.go:1:22: glob "temporary" does not start with /; to exclude temporary files, write !temporary`)
}

// A name is excluded for what it says, excluded for how it looks, or only doubted.
func TestKindsOfTemporaryNames(t *testing.T) {
	for name, want := range map[string]string{
		"a.part": "evident", ".DS_Store": "evident", "a.part/b": "evident",
		".a.pdf.x8Kd2Z": "guessed", "tmpbjjvz1lc": "guessed", "tmp.rmxd7cadgW/a.txt": "guessed",
		"Cedd4100": "doubtful", "4CCA4100": "doubtful", "20270100": "doubtful", "small2.txt.0000000005": "doubtful",
		"20270101": "", "a.log.1700000000": "", "12345600/letter.pdf": "",
	} {
		p := "/in/" + name
		got := ""
		switch {
		case IsTemporary(p) && IsEvidentlyTemporary(p):
			got = "evident"
		case IsTemporary(p) && doublestar.MatchUnvalidated(Guessed, p):
			got = "guessed"
		case !IsTemporary(p) && doublestar.MatchUnvalidated(Doubtful, p):
			got = "doubtful"
		}
		if got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}
