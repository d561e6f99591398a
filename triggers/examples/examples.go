// Package examples is the library of example triggers: the samples that a new filesystem can start
// with, and more to copy. Each folder holds one script and its test. The script is an ordinary Go
// package and is deployed as it is, except that several files are joined into one.
//
// The sample send remembers its deliveries in NAME.sent in the folder State; remove that to send
// everything to the same place again. A lost connection costs it one part, and a partly sent file
// starts again after seven days offline. If the centre is full, only the smallest file goes on.
package examples

import (
	"embed"
	"maps"
	"path"
	"slices"
	"strings"
)

//go:embed thumbnail/thumbnail.go csv2json/csv2json.go checksum/checksum.go chargeback/*.go wordindex/wordindex.go
//go:embed quarantine/quarantine.go logrollup/logrollup.go textract/*.go photosort/photosort.go dedup/dedup.go
//go:embed expire/expire.go partition/partition.go quota/quota.go webhook/webhook.go mirror/mirror.go
//go:embed transcode/transcode.go ocr/ocr.go preview/preview.go heic2jpeg/heic2jpeg.go virusscan/virusscan.go
//go:embed pystats/pystats.go pystats/pystats.py
//go:embed email/email.go mqtt/mqtt.go postgres/postgres.go send/*.go alert/*.go
//go:embed fetch/*.go deliver/*.go
//go:embed csv2parquet/csv2parquet.go csv2parquet/go.mod.txt csv2parquet/go.sum.txt
var sources embed.FS

// A Sample is an example trigger, to be written to /triggers/NAME.go.
type Sample struct {
	Name   string // trigger name
	About  string // one-line description
	Source []byte
	Python []byte // if not nil, a script that the trigger runs, to be written to /triggers/NAME.py
	// Folders are the folders in / that the script names.
	Folders []string
}

// Files returns the sample's files as package script takes them.
func (s Sample) Files() map[string]string {
	files := map[string]string{s.Name + ".go": string(s.Source)}
	if s.Python != nil {
		files[s.Name+".py"] = string(s.Python)
	}
	maps.Copy(files, s.moduleFiles())
	return files
}

// moduleFiles returns the go.mod and go.sum of a compiled sample. They are stored under other
// names, because a folder with a go.mod is another module, and cannot be embedded.
func (s Sample) moduleFiles() map[string]string {
	files := map[string]string{}
	for _, name := range []string{"go.mod", "go.sum"} {
		if text, err := sources.ReadFile(path.Join(s.Name, name+".txt")); err == nil {
			files[name] = string(text)
		}
	}
	return files
}

// folders has the Folders of each sample, the watched one first.
var folders = map[string]string{
	"thumbnail": "/photos", "csv2json": "/inbox /outbox", "checksum": "/data", "chargeback": "/chargeback",
	"wordindex": "/docs /index", "quarantine": "/quarantine", "logrollup": "/logs /rollup",
	"textract": "/documents /text", "photosort": "/camera /albums", "dedup": "/archive", "partition": "/events /tables",
	"quota": "/home /quota", "webhook": "/notify", "mirror": "/mirror", "transcode": "/videos /web",
	"ocr": "/scans /text", "preview": "/office /previews", "heic2jpeg": "/photos",
	"virusscan": "/uploads /infected /signatures", "pystats": "/measurements /statistics",
	"email": "/email", "mqtt": "/announce", "postgres": "/rows", "send": "/send /sending",
	"csv2parquet": "/inbox /parquet", "alert": "/alerts", "fetch": "/inbox", "deliver": "/results",
}

// library lists the interpreted examples in display order.
var library = []Sample{
	{Name: "thumbnail", About: "photos in /photos get thumbnails in a thumbs folder next to them"},
	{Name: "csv2json", About: "CSV files and workbooks in /inbox become JSON files in /outbox"},
	{Name: "checksum", About: "each folder below /data gets a SHA256SUMS manifest"},
	{Name: "chargeback", About: "storage, traffic, requests and CPU time are billed by owner and folder, " +
		"in /chargeback/YYYY-MM.csv"},
	{Name: "wordindex", About: "text files in /docs are indexed: /index/words*/WORD lists where a word occurs"},
	{Name: "quarantine", About: "files whose SHA-256 is in /quarantine/hashes.txt are moved to /quarantine"},
	{Name: "logrollup", About: "lines, warnings and errors of /logs/**/*.log by hour, in /rollup/YYYY-MM-DD/HH.csv"},
	{Name: "textract", About: "the text of PDF, zip, docx and odt files in /documents is extracted to /text"},
	{Name: "photosort", About: "photos in /camera are moved to /albums/YYYY/MM by the date in their EXIF data"},
	{Name: "dedup", About: "identical files in /archive become hard links to one copy"},
	{Name: "expire", About: "old files are removed after the number of days in a folder's .expire file"},
	{Name: "partition", About: "JSON lines in /events become CSV files by day, /tables/date=YYYY-MM-DD/NAME.csv"},
	{Name: "quota", About: "/quota/report.csv compares the size of each folder in /home with /quota/limits.csv"},
	{Name: "webhook", About: "each file that arrives in /notify is reported to a web service in a signed JSON POST"},
	{Name: "mirror", About: "files in /mirror are mirrored to an S3 bucket, including removals and renames"},
	{Name: "send", About: "files in /send are copied or moved to another cluster, once each, over a bad link"},
	{Name: "fetch", About: "the files of an SMB, SFTP, WebDAV or S3 server come into /inbox, once each, by rclone"},
	{Name: "deliver", About: "files in /results go to an SMB, SFTP, WebDAV or S3 server, whole and once, by rclone"},
	{Name: "email", About: "each file in /email is sent as the attachment of an email, by SMTP"},
	{Name: "alert", About: "problems of the cluster and its functions are reported by mail or to a webhook"},
	{Name: "mqtt", About: "each file that arrives in /announce is reported to an MQTT broker"},
	{Name: "postgres", About: "the rows of CSV files in /rows are added to a table of PostgreSQL, by psql"},
	{Name: "transcode", About: "videos in /videos become MP4 files with a poster in /web, by ffmpeg"},
	{Name: "ocr", About: "the text of images in /scans is read into /text, by tesseract"},
	{Name: "preview", About: "office files and PDFs in /office get a picture and their text in /previews, " +
		"by LibreOffice and poppler"},
	{Name: "heic2jpeg", About: "HEIC photos in /photos get a JPEG copy, by heif-convert"},
	{Name: "virusscan", About: "infected files in /uploads are moved to /infected, by ClamAV"},
	{Name: "pystats", About: "a Python script summarizes the CSV files in /measurements, in /statistics"},
}

// compiled lists the examples that have //wake:compiled.
var compiled = []Sample{
	{Name: "csv2parquet", About: "CSV files in /inbox become Parquet files in /parquet"},
}

// numSamples is how many of the first examples a new filesystem can start with.
const numSamples = 5

// Samples returns the triggers that a new filesystem can start with, in display order.
func Samples() []Sample { return Library()[:numSamples:numSamples] }

// Library returns the example triggers that a node can install by itself, in display order,
// starting with the Samples.
func Library() []Sample { return load(library) }

// Compiled returns the example triggers that need Go to be installed.
func Compiled() []Sample { return load(compiled) }

// All returns the Library, followed by the Compiled examples.
func All() []Sample { return append(Library(), Compiled()...) }

// load returns a copy of a list, with the files and folders.
func load(list []Sample) []Sample {
	list = slices.Clone(list)
	for i := range list {
		source, err := joinedSource(list[i].Name)
		if err != nil {
			panic(err) // cannot happen: the files are embedded
		}
		list[i].Source, list[i].Folders = source, strings.Fields(folders[list[i].Name])
		list[i].Python, _ = sources.ReadFile(path.Join(list[i].Name, list[i].Name+".py")) // if any
	}
	return list
}
