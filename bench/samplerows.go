package main

import (
	"archive/zip"
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"image/draw"
	"image/jpeg"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/image/font"
	"golang.org/x/image/font/gofont/goregular"
	"golang.org/x/image/font/opentype"
	"golang.org/x/image/math/fixed"
)

// A sampleRow is one way in which the input of a sample grows.
type sampleRow struct {
	sample   string
	settings string // parameters beside In; SERVER and FOLDER are those of its sampleServer
	programs string // that the row needs, with spaces between them
	large    int    // the size of the large input
	unit     string // of that size
	input    sampleInput
	result   string // a glob for a file that exists afterwards
}

// A sampleInput fills a directory with an input of a size.
type sampleInput func(ctx context.Context, dir string, size int) error

func (r *sampleRow) name() string { return r.sample + ", " + r.unit }

// isScheduled reports whether the sample has no In, and looks for its input in FOLDER.
func (r *sampleRow) isScheduled() bool { return r.sample == "fetch" }

func (r *sampleRow) growth() metric {
	return metric{r.name() + ": cost of one in the large input, against the small", forEach, goal{atMost, maxGrowth}}
}

const (
	inFiles = "files" // in one directory
	inMiB   = "MiB"   // of one file

	manyFiles = 8000
	// mostMiB caps the size that a budget allows, since some samples may read 64 GiB.
	mostMiB = 1024

	toOut    = "Out=/out"
	toHook   = "URL=http://SERVER/ Key=key"
	toBucket = "Bucket=http://SERVER/bucket/ KeyID=id Key=key"
	toWebDAV = "Kind=webdav Server=SERVER TLS=false User=bench Password=key To=import"
	toMail   = "Server=SERVER TLS=none From=a@example.com To=b@example.com Password=key"
	toBroker = "Server=SERVER TLS=false Password=key"
	toTable  = "Server=SERVER SSLMode=disable Table=orders Password=key"
	fromDisk = "Kind=folder Folder=FOLDER Password= Quiet=1s When=5s Out=/out"
	scanning = "Out=/out Signatures=/signatures"

	office = "soffice pdftoppm pdftotext"
)

var sampleRows = []sampleRow{
	{"thumbnail", "", "", manyFiles, inFiles, manyOf(".jpg", smallPhoto), "in/thumbs/*.jpg"},
	{"thumbnail", "", "", 64, "megapixels", largePhoto, "in/thumbs/*.jpg"},
	{"csv2json", toOut, "", manyFiles, inFiles, manyOf(".csv", tenOf(tableLine)), "out/*.json"},
	{"csv2json", toOut, "", mostMiB, inMiB, oneFile(".csv", tableLine), "out/*.json"},
	{"checksum", "", "", manyFiles, inFiles, manyOf("", tenOf(textLine)), "in/SHA256SUMS"},
	{"checksum", "", "", mostMiB, inMiB, oneFile("", textLine), "in/SHA256SUMS"},
	{"chargeback", toOut, "", manyFiles, inFiles, inFolder("ada", manyOf("", tenOf(textLine))), "out/*.csv"},
	{"wordindex", toOut, "", manyFiles, inFiles, manyOf(".txt", tenOf(textLine)), "out/words/garden"},
	{"wordindex", toOut, "", mostMiB, inMiB, oneFile(".txt", textLine), "out/words/garden"},
	{"quarantine", toOut, "", manyFiles, inFiles, withBlocklist(manyOf("", tenOf(textLine))), "in/*"},
	{"quarantine", toOut, "", mostMiB, inMiB, withBlocklist(oneFile("", textLine)), "in/*"},
	{"logrollup", toOut, "", manyFiles / 4, inFiles, manyOf(".log", tenOf(logLine)), "out/*/*.csv"},
	{"logrollup", toOut, "", mostMiB, inMiB, oneFile(".log", logLine), "out/*/*.csv"},
	{"textract", toOut, "", manyFiles, inFiles, manyOf(".zip", smallArchive), "out/*.txt"},
	{"textract", toOut, "", 31, inMiB, largeArchive, "out/*.txt"},
	{"photosort", toOut, "", manyFiles, inFiles, manyOf(".jpg", smallPhoto), "out/undated/*.jpg"},
	{"dedup", "", "", manyFiles, inFiles, manyOf("", func(i int) []byte { return tenOf(textLine)(i / 2) }), "in/.by-hash/*"},
	{"dedup", "", "", mostMiB, inMiB, oneFile("", textLine), "in/.by-hash/*"},
	{"expire", "", "", manyFiles, inFiles, withExpiry(manyOf("", tenOf(textLine))), "in/.expire"},
	{"partition", toOut, "", manyFiles, inFiles, manyOf(".jsonl", tenOf(jsonLine)), "out/date=*/*.csv"},
	{"partition", toOut, "", 128, inMiB, oneFile(".jsonl", jsonLine), "out/date=*/*.csv"},
	{"quota", toOut, "", manyFiles, inFiles, inFolder("ada", manyOf("", tenOf(textLine))), "out/report.csv"},
	{"webhook", toHook, "", manyFiles, inFiles, manyOf("", tenOf(textLine)), "in/*"},
	{"mirror", toBucket, "", manyFiles, inFiles, manyOf("", tenOf(textLine)), "in/*"},
	{"mirror", toBucket, "", mostMiB, inMiB, oneFile("", textLine), "in/*"},
	{"pystats", toOut, "python3", manyFiles / 16, inFiles, manyOf(".csv", tenOf(tableLine)), "out/*.json"},
	{"pystats", toOut, "python3", 64, inMiB, oneFile(".csv", tableLine), "out/*.json"},
	{"csv2parquet", toOut, "go", manyFiles, inFiles, manyOf(".csv", tenOf(tableLine)), "out/*.parquet"},
	{"csv2parquet", toOut, "go", mostMiB, inMiB, oneFile(".csv", tableLine), "out/*.parquet"},

	{"send", toBucket, "", manyFiles, inFiles, manyOf("", tenOf(textLine)), "../server/mnt/bucket/*"},
	{"send", toBucket, "", mostMiB, inMiB, oneFile("", textLine), "../server/mnt/bucket/*"},
	{"fetch", fromDisk, "rclone", manyFiles, inFiles, manyOf("", tenOf(textLine)), "out/*"},
	{"fetch", fromDisk, "rclone", mostMiB, inMiB, oneFile("", textLine), "out/*"},
	{"deliver", toWebDAV, "rclone", manyFiles / 4, inFiles, manyOf("", tenOf(textLine)), "../server/import/[^.]*"},
	{"deliver", toWebDAV, "rclone", mostMiB, inMiB, oneFile("", textLine), "../server/import/[^.]*"},
	{"email", toMail, "", manyFiles, inFiles, manyOf("", tenOf(textLine)), "in/*"},
	{"email", toMail, "", 700, inMiB, oneFile("", textLine), "in/*"},
	{"alert", "Webhook=http://SERVER/", "", manyFiles, inFiles, inFolder("webhook", manyOf("", tenOf(textLine))), "in/webhook"},
	{"mqtt", toBroker, "", manyFiles, inFiles, manyOf("", tenOf(textLine)), "in/*"},
	{"postgres", toTable, "psql initdb", manyFiles / 16, inFiles, manyOf(".csv", tenOf(tableLine)), "in/*"},
	{"postgres", toTable, "psql initdb", 32, inMiB, oneFile(".csv", tableLine), "in/*"},

	{"transcode", toOut, "ffmpeg", 64, "seconds", video, "out/*.mp4"},
	{"ocr", toOut, "tesseract", 64, inFiles, manyOf(".jpg", smallPhoto), "out/*.txt"},
	{"ocr", toOut, "tesseract", 16, "megapixels", largeScan, "out/*.txt"},
	{"preview", toOut, office, 16, inFiles, manyOf(".rtf", func(int) []byte { return document(1) }), "out/*/page.png"},
	{"preview", toOut, office, 160, "pages", largeDocument, "out/*/page.png"},
	{"heic2jpeg", "", "heif-convert heif-enc", 16, "megapixels", largeHEIC, "in/*.heic.jpg"},
	{"virusscan", scanning, "clamscan", manyFiles, inFiles, withSignature(manyOf("", tenOf(textLine))), "in/*"},
	{"virusscan", scanning, "clamscan", 512, inMiB, withSignature(oneFile("", textLine)), "in/*"},
}

func sampleRowNames() (names []string) {
	for i := range sampleRows {
		names = append(names, sampleRows[i].name())
	}
	return names
}

// A lineWriter writes line i of the file that has a number.
type lineWriter func(w io.Writer, file, i int)

func textLine(w io.Writer, file, i int) {
	fmt.Fprintf(w, "The garden of house%d has a tree%d, and somebody waters it each evening.\n", file, i%1000)
}

func tableLine(w io.Writer, file, i int) {
	if i == 0 {
		fmt.Fprintln(w, "id,name,city,amount,note")
	}
	fmt.Fprintf(w, "%d,name%d,Springfield,%d.25,a few words about this order\n", i, file, i%1000)
}

// logLine has 20,000 lines in an hour.
func logLine(w io.Writer, file, i int) {
	at := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC).Add(time.Duration(i) * 180 * time.Millisecond)
	level := [...]string{"INFO", "INFO", "INFO", "WARN", "ERROR"}[i%5]
	fmt.Fprintf(w, "%s %s host%d served the request %d for /shop/basket in 12 ms\n", at.Format(time.RFC3339), level, file, i)
}

// jsonLine takes turns among 28 days, from the 1,000th line on.
func jsonLine(w io.Writer, file, i int) {
	day := 1
	if i >= 1000 {
		day += i % 28
	}
	fmt.Fprintf(w, `{"id": %d, "time": "2026-01-%02dT10:00:00Z", "name": "name%d", "city": "Springfield", `+
		`"amount": %d.25, "note": "a few words about this order", "paid": true}`+"\n", i, day, file, i%1000)
}

// tenOf returns the content of a small file, by its number.
func tenOf(line lineWriter) func(int) []byte {
	return func(file int) []byte {
		var b bytes.Buffer
		for i := range 10 {
			line(&b, file, i)
		}
		return b.Bytes()
	}
}

// manyOf makes as many files as the size says.
func manyOf(ending string, content func(int) []byte) sampleInput {
	return func(ctx context.Context, dir string, size int) error {
		return parallel(ctx, 8, size, func(i int) error { return create(fileName(dir, i)+ending, content(i), false) })
	}
}

// oneFile makes a file that stays just below a size in MiB.
func oneFile(ending string, line lineWriter) sampleInput {
	return func(ctx context.Context, dir string, size int) error {
		f, err := os.Create(fileName(dir, 0) + ending)
		if err != nil {
			return err
		}
		return errors.Join(writeLines(ctx, f, line, size), f.Close())
	}
}

func writeLines(ctx context.Context, to io.Writer, line lineWriter, mib int) error {
	w := bufio.NewWriterSize(to, 1<<20)
	var b bytes.Buffer
	for i, left := 0, mib<<20-mib<<14; left > 0 && ctx.Err() == nil; i++ {
		line(&b, 0, i)
		left -= b.Len()
		if _, err := b.WriteTo(w); err != nil {
			return err
		}
	}
	return errors.Join(w.Flush(), ctx.Err())
}

func inFolder(name string, input sampleInput) sampleInput {
	return func(ctx context.Context, dir string, size int) error {
		dir = filepath.Join(dir, name)
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		return input(ctx, dir, size)
	}
}

// withBlocklist adds a list with a hash for each unit of the input, none of which matches.
func withBlocklist(input sampleInput) sampleInput {
	return func(ctx context.Context, dir string, size int) error {
		var list []byte
		for i := range size {
			list = fmt.Appendf(list, "%064x\n", i)
		}
		return errors.Join(create(filepath.Join(dir, "../out/hashes.txt"), list, false), input(ctx, dir, size))
	}
}

func withExpiry(input sampleInput) sampleInput {
	return func(ctx context.Context, dir string, size int) error {
		return errors.Join(input(ctx, dir, size), create(filepath.Join(dir, ".expire"), []byte("7\n"), false))
	}
}

// withSignature gives ClamAV one signature, which matches no file.
func withSignature(input sampleInput) sampleInput {
	signature := func(_ context.Context, dir string, _ int) error {
		return create(filepath.Join(dir, "own.hdb"), fmt.Appendf(nil, "%032x:10:Own.Sample\n", 1), false)
	}
	return func(ctx context.Context, dir string, size int) error {
		return errors.Join(inFolder("../signatures", signature)(ctx, dir, size), input(ctx, dir, size))
	}
}

func video(ctx context.Context, dir string, seconds int) error {
	return makeVideo(ctx, fileName(dir, 0)+".mov", time.Duration(seconds)*time.Second)
}

func largeDocument(_ context.Context, dir string, pages int) error {
	return create(fileName(dir, 0)+".rtf", document(pages), false)
}

func document(pages int) []byte {
	page := bytes.Repeat(append(tenOf(textLine)(0), `\par `...), 4)
	return fmt.Appendf(nil, `{\rtf1 %s}`, bytes.Repeat(append(page, `\page `...), pages))
}

func largeHEIC(ctx context.Context, dir string, megapixels int) error {
	if err := largePhoto(ctx, dir, megapixels); err != nil {
		return err
	}
	name := fileName(dir, 0)
	return program(ctx, "heif-enc", "-p", "preset=ultrafast", "-o", name+".heic", name+".jpg")
}

func smallPhoto(i int) []byte { return photo(64, 64, i) }

func largePhoto(_ context.Context, dir string, megapixels int) error {
	const width = 8000
	return create(fileName(dir, 0)+".jpg", photo(width, megapixels*1e6/width, 0), false)
}

func photo(width, height, seed int) []byte {
	picture := image.NewYCbCr(image.Rect(0, 0, width, height), image.YCbCrSubsampleRatio420)
	for i := range picture.Y {
		picture.Y[i] = byte(i + seed)
	}
	var b bytes.Buffer
	_ = jpeg.Encode(&b, picture, nil) // a bytes.Buffer does not fail
	return b.Bytes()
}

// largeScan has lines of text, as on A4 at 300 dpi. In the stripes of a photo, tesseract would look
// for letters at a cost that grows faster than the area.
func largeScan(_ context.Context, dir string, megapixels int) error {
	const width, margin, lineHeight = 2480, 200, 100 // pixels
	typeface, err := opentype.Parse(goregular.TTF)
	if err != nil {
		return err
	}
	face, err := opentype.NewFace(typeface, &opentype.FaceOptions{Size: 12, DPI: 300})
	if err != nil {
		return err
	}

	page := image.NewGray(image.Rect(0, 0, width, megapixels*1e6/width))
	draw.Draw(page, page.Rect, image.White, image.Point{}, draw.Src)
	for i := range page.Rect.Dy() / lineHeight {
		var line strings.Builder
		textLine(&line, 0, i)
		pen := font.Drawer{Dst: page, Src: image.Black, Face: face, Dot: fixed.P(margin, i*lineHeight+lineHeight*2/3)}
		pen.DrawString(strings.TrimSpace(line.String()))
	}

	var b bytes.Buffer
	_ = jpeg.Encode(&b, page, nil) // a bytes.Buffer does not fail
	return create(fileName(dir, 0)+".jpg", b.Bytes(), false)
}

func smallArchive(i int) []byte { return archiveOf(tenOf(textLine)(i)) }

func largeArchive(ctx context.Context, dir string, mib int) error {
	var text bytes.Buffer
	if err := writeLines(ctx, &text, textLine, mib); err != nil {
		return err
	}
	return create(fileName(dir, 0)+".zip", archiveOf(text.Bytes()), false)
}

func archiveOf(text []byte) []byte {
	var b bytes.Buffer
	archive := zip.NewWriter(&b)
	member, _ := archive.Create("a.txt") // a bytes.Buffer does not fail
	_, _ = member.Write(text)
	_ = archive.Close()
	return b.Bytes()
}
