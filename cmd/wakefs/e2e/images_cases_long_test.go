//go:build images

package e2e

import (
	"bytes"
	"image"
	"image/draw"
	"image/png"
	"strings"
	"testing"

	"golang.org/x/image/font"
	"golang.org/x/image/font/gofont/goregular"
	"golang.org/x/image/font/opentype"
	"golang.org/x/image/math/fixed"
)

// twinCases returns the cases of TestImagesAgainstPodman. testdata/images has the recipes.
func twinCases(t *testing.T) []twinCase {
	const words = "one two three\n"
	split := strings.Fields
	cases := []twinCase{
		{
			name: "ffmpeg", image: "ffmpeg", file: "clip.y4m", text: twinVideo(), results: split("out/clip.mp4"),
			args: split("-i {file} -c:v libx264 -threads 2 -bitexact -movflags +faststart {out}/{stem}.mp4"),
		},
		{
			name: "ocrmypdf", image: "ocrmypdf", file: "scan.png", text: twinScan(t), volumes: split("{dir}:/data"),
			options: split("--workdir /data"), args: split("--image-dpi 300 --sidecar {stem}.txt {name} {out}/{stem}.pdf"),
			results: split("in/scan.txt out/scan.pdf"), dated: "out/scan.pdf",
		},
		{
			name: "pandoc", image: "pandoc", file: "may/a.md", text: "# Grüße\n\n![A scan](scan.png)\n",
			others: map[string]string{"in/may/scan.png": twinScan(t)}, volumes: split("{dir}:/data"),
			options: split("--env SOURCE_DATE_EPOCH=1700000000"), args: split("{name} -o {out}/{stem}.docx"),
			results: split("out/may/a.docx"),
		},
		{
			name: "musl", image: "musl", file: "a.txt", text: words, args: split("{file} {out}/lines"),
			results: split("out/lines"),
		},
		{
			name: "conda", image: "conda", file: "a.csv", text: "1,2\n3,5\n", args: split("mean.py {file} {out}/means"),
			results: split("out/means"),
		},
		{
			name: "an entry script that changes the user", image: "users", file: "a.txt", text: words,
			volumes: split("{dir}:/data"), options: split("--env PUID=1000"), args: split("{name}"),
			results: split("in/a.txt.su in/a.txt.sudo in/a.txt.s6 in/a.txt.setpriv in/a.txt.gosu"),
		},
		{
			name: "relative names in WORKDIR", image: "relative", file: "a.txt", text: words,
			options: split("--env LEVEL=2"), args: split("{file} {out}/result"), results: split("out/result"),
		},
		{
			name: "only CMD", image: "cmd", file: "a.txt", text: words, volumes: split("{dir}:/data:ro {out}:/results"),
			results: split("out/counts"),
		},
		{
			name: "arguments replace CMD", image: "cmd", file: "a.txt", text: words, args: split("cp {file} {out}/copy"),
			results: split("out/copy"),
		},
		{
			name: "a named USER", image: "named", file: "a.txt", text: words, volumes: split("{dir}:/data"),
			args: split("{name}"), results: split("in/a.txt.out"),
		},
		{
			name: "a colon in the folder", image: "pandoc", file: "12:30 h/a.md", text: words,
			volumes: split("{dir}:/data {out}:/results"), args: split("{name} -o /results/{stem}.html"),
			results: []string{"out/12:30 h/a.html"},
		},
		{name: "Java", image: "java", file: "a.txt", text: words, args: split("{file} {out}/report"), results: split("out/report")},
		{name: "Node.js", image: "node", file: "a.txt", text: words, args: split("{file} {out}/report"), results: split("out/report")},
		{
			name: "LibreOffice", image: "libreoffice", file: "a.txt", text: words, volumes: split("{dir}:/data"),
			args: split("--convert-to pdf --outdir {out} /data/{name}"), results: split("out/a.pdf"), dated: "out/a.pdf",
		},
		{
			name: "Chromium", image: "chromium", file: "a.html", text: "<h1>A page</h1><script>document.write(6 * 7)</script>",
			args: split("--screenshot={out}/{stem}.png file://{file}"), results: split("out/a.png"),
		},
		{
			name: "another user", image: "users", file: "a.txt", text: words, options: split("--user app:games --entrypoint sh"),
			args: []string{"-c", `{ id; echo $HOME; } >"$0"/report`, "{out}"}, results: split("out/report"),
		},
		{
			name: "an entry script that starts itself as another user", image: "users", file: "job.sh", needsUsers: true,
			text:    `[ "$(id -u)" != 0 ] || exec gosu app sh "$0" "$@"; { id; touch ~/own /etc/theirs; true; } >"$1/report" 2>&1`,
			options: split("--entrypoint sh"), args: split("{file} {out}"), results: split("out/report"),
		},
		{
			name: "the probe", image: "users", file: "job.sh", text: "{ " + twinProbe + "\n} 2>&1 | cat >\"$1/report\"\n",
			options: split("--entrypoint sh"), args: split("{file} {out}"), results: split("out/report"), probed: "out/report",
		},
		{name: "a command that fails", image: "musl", file: "a.txt", text: words, args: split("/absent {out}/lines"), fails: true},
	}

	for _, c := range twinScripts {
		script := twinCase{
			name: c.name, image: c.image, volumes: split(c.volumes), options: split("--entrypoint sh"),
			file: "job.sh", text: "exec >\"$1/report\" 2>&1\n" + c.text + "\n", args: split("{file} {out}"),
			others: map[string]string{"more/theirs": words}, results: split("out/report"),
		}
		cases = append(cases, script)
	}
	return cases
}

// twinTree lists the files of an image. The owner's access, setuid bits and the dates of folders
// are left out, as are the files that either side provides.
const twinTree = `cd /; set -- bin lib opt root home srv usr var etc
	ours() { grep -vE 'etc/(hosts|hostname|resolv.conf|mtab)( |$)' | LC_ALL=C sort; }
	find "$@" -type d -printf '%p %M\n' -o -type l -printf '%p %l\n' -o -printf '%p %M %s %Ts\n' |
		sed -E 's/ ([-d])[-r][-w][-xsS]([-r][-w])/ \1\2/; s/ ([-d][-r][-w])s/ \1x/' | ours
	find "$@" -type f -exec cksum {} + | ours`

// twinScripts are shell scripts whose output is compared, besides the volumes.
var twinScripts = []struct{ name, image, volumes, text string }{
	{"the files of layers", "layers", "", twinTree + "\nstat -c %h /usr/bin/perl"},
	{"the files of conda", "conda", "", strings.Replace(twinTree, "root home srv usr var etc", "usr", 1)},
	{"the files of ocrmypdf", "ocrmypdf", "", twinTree},
	{"the environment", "relative", "", `env | grep -vE '^(HOSTNAME|TERM|container)=' | sort; umask; id; cat`},
	{"a volume on tmp", "layers", "CASE/more:/tmp", `ls /tmp; echo new >/tmp/new; rm /tmp/theirs`},
	{"the tmp of the image", "layers", "", `ls /tmp; stat -c %a /tmp /var/tmp /dev/shm; touch /tmp/a /var/tmp/a /dev/shm/a`},
	{"a volume on the image's files", "layers", "CASE/more:/srv/files", `ls /srv/files; echo more >>/srv/files/theirs`},
	{"a volume behind the image's link", "layers", "CASE/more:/data", `ls /data/ /var/data; cd /data; pwd -P; echo new >new`},
	{"a volume at a new path", "layers", "CASE/more:/new/deep/er", `cd /new/deep/er; ls . ..; mkdir d; ln -s theirs l; chmod 755 theirs`},
	{"a file as a volume", "layers", "CASE/more/theirs:/etc/tool.conf:ro", `cat /etc/tool.conf`},
	{"a read-only volume", "layers", "CASE/more:/ref:ro", `cat /ref/theirs; touch /ref/new; rm /ref/theirs; echo ended`},
	{"renames between volumes", "layers", "CASE/more:/a {out}:/b", `
		rename() { perl -e 'print rename($ARGV[0], $ARGV[1]) ? "renamed" : $!, "\n"' "$@"; }
		rename /a/theirs /a/renamed; rename /a/renamed /b/renamed; rename /a/renamed /opt/renamed
		rename /opt/opaque /opt/renamed; rename /opt/b /opt/c
		mv /a/renamed /b/moved; mv /opt/opaque /a/`},
	{"changes of the image", "users", "", `
		echo x >/etc/new && echo x >>/etc/issue && mkdir /top && tail -1 /etc/issue
		rm -r /usr/share/doc/bash && mkdir /usr/share/doc/bash && ls /usr/share/doc/bash
		touch /tmp/f && chown games:games /tmp/f && tar -C /tmp --owner 1234 -cf /tmp/f.tar f && tar -C /var/tmp -xvf /tmp/f.tar`},
	{"the next call has none of them", "users", "", `ls /etc/new /top /tmp; cat /etc/issue; ls /usr/share/doc/bash`},
	{"links and pipes for a while", "users", "{dir}:/data", `
		ln -s "$0" /data/staged; mkfifo /data/pipe; head -1 /data/staged >/data/pipe & cat /data/pipe; rm /data/staged /data/pipe`},
	{"a server with a log", "users", "", `sleep 1000 >"$1/server.log" 2>&1 & sleep 1; echo ended`},
	{"loopback", "users", "", `getent hosts 127.0.0.1 | grep -c localhost; perl -MIO::Socket::INET -e '
		$s = IO::Socket::INET->new(Listen => 1, LocalAddr => "localhost") or die $!;
		IO::Socket::INET->new("localhost:" . $s->sockport) or die $!; print "connected\n"'`},
}

// twinVideo returns a second of moving stripes.
func twinVideo() string {
	const side = 128
	video := []byte("YUV4MPEG2 W128 H128 F25:1 C420\n")
	for frame := range 25 {
		video = append(video, "FRAME\n"...)
		for i := range side * side * 3 / 2 {
			video = append(video, byte(3*i+5*frame))
		}
	}
	return string(video)
}

// twinScan returns a picture of a sentence.
func twinScan(t *testing.T) string {
	parsed, err := opentype.Parse(goregular.TTF)
	checkTwin(t, err)
	face, err := opentype.NewFace(parsed, &opentype.FaceOptions{Size: 14, DPI: 300})
	checkTwin(t, err)

	page := image.NewGray(image.Rect(0, 0, 1500, 400))
	draw.Draw(page, page.Bounds(), image.White, image.Point{}, draw.Src)
	pen := font.Drawer{Dst: page, Src: image.Black, Face: face, Dot: fixed.P(100, 200)}
	pen.DrawString("The invoice is due on the first of May.")

	var picture bytes.Buffer
	checkTwin(t, png.Encode(&picture, page))
	return picture.String()
}
