package loops

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"math"
	"strconv"
	"strings"
	"unicode"
)

// These are loops as users write them. Each makes its input with the library, which takes little of
// its time.

func noise(n int) []byte {
	return bytes.Repeat([]byte("\x07\xf3\x80\x19\xc4\x5a\x00\xee\x31\x9b\x62"), n/11+1)[:n]
}

// scan returns a white page with a dark bar in each of the given rows.
func scan(rows ...int) image.Image {
	img := image.NewRGBA(image.Rect(0, 0, 600, 200))
	draw.Draw(img, img.Bounds(), image.White, image.Point{}, draw.Src)
	for _, y := range rows {
		draw.Draw(img, image.Rect(40, y, 560, y+3), image.Black, image.Point{}, draw.Src)
	}
	return img
}

// Peak finds the peak and the power of 16-bit samples.
func Peak() int {
	data := noise(400000)
	var peak, sum float64
	for i := 0; i+1 < len(data); i += 2 {
		v := float64(int16(binary.LittleEndian.Uint16(data[i:]))) / (1 << 15)
		peak = math.Max(peak, math.Abs(v))
		sum += v * v
	}
	return int(peak*1000 + sum)
}

// Crop finds the dark part of a page.
func Crop() int {
	img := scan(20, 35, 50, 65, 80, 95, 110, 125, 140, 155)
	var box image.Rectangle
	b := img.Bounds()
	for y := b.Min.Y; y < b.Max.Y; y++ {
		for x := b.Min.X; x < b.Max.X; x++ {
			if color.GrayModel.Convert(img.At(x, y)).(color.Gray).Y < 200 {
				box = box.Union(image.Rect(x, y, x+1, y+1))
			}
		}
	}
	return box.Dx() * box.Dy()
}

// Threshold turns a page into black and white.
func Threshold() int {
	img := scan(50, 100)
	out := image.NewGray(img.Bounds())
	for y := 0; y < img.Bounds().Dy(); y++ {
		for x := 0; x < img.Bounds().Dx(); x++ {
			r, g, b, _ := img.At(x, y).RGBA()
			if (299*r+587*g+114*b)/1000 > 0x8000 {
				out.Set(x, y, color.White)
			} else {
				out.Set(x, y, color.Black)
			}
		}
	}
	return bytes.Count(out.Pix, []byte{0})
}

// Histogram counts the gray levels of a page.
func Histogram() int {
	img := scan(50, 100)
	var levels [256]int
	b := img.Bounds()
	for y := b.Min.Y; y < b.Max.Y; y++ {
		for x := b.Min.X; x < b.Max.X; x++ {
			gray := color.GrayModel.Convert(img.At(x, y)).(color.Gray)
			levels[gray.Y]++
		}
	}
	return len(fmt.Sprint(levels)) + levels[0]
}

// Blur averages each pixel with its neighbors.
func Blur() int {
	in := &image.Gray{Pix: noise(300 * 100), Stride: 300, Rect: image.Rect(0, 0, 300, 100)}
	out := image.NewGray(in.Rect)
	for y := 1; y < 99; y++ {
		for x := 1; x < 299; x++ {
			sum := 0
			for dy := -1; dy <= 1; dy++ {
				for dx := -1; dx <= 1; dx++ {
					sum += int(in.Pix[(y+dy)*in.Stride+x+dx])
				}
			}
			out.SetGray(x, y, color.Gray{Y: uint8(sum / 9)})
		}
	}
	return bytes.Count(out.Pix, out.Pix[301:302])
}

// Checksum computes the CRC-16 of an instrument's protocol, bit by bit.
func Checksum() int {
	crc := uint16(0xffff)
	for _, b := range noise(50000) {
		crc ^= uint16(b)
		for range 8 {
			if crc&1 != 0 {
				crc = crc>>1 ^ 0xa001
			} else {
				crc >>= 1
			}
		}
	}
	return len(fmt.Sprintf("%x", crc)) + int(crc)
}

func reads() *bufio.Scanner {
	read := "@r1\n" + strings.Repeat("ACGTTGCAAG", 15) + "\n+\n" + strings.Repeat("IIIIHG5?#I", 15) + "\n"
	return bufio.NewScanner(strings.NewReader(strings.Repeat(read, 1000)))
}

// GC computes the GC content and the quality of sequences.
func GC() int {
	var stats struct{ gc, bases, quality int }
	lines := reads()
	for n := 0; lines.Scan(); n++ {
		switch n % 4 {
		case 1:
			for _, base := range lines.Text() {
				if base == 'G' || base == 'C' {
					stats.gc++
				}
				stats.bases++
			}
		case 3:
			for _, q := range lines.Bytes() {
				stats.quality += int(q) - 33
			}
		}
	}
	return stats.gc*100/stats.bases + stats.quality
}

// Bases counts the bases of sequences in a map.
func Bases() int {
	count := map[rune]int{}
	lines := reads()
	for n := 0; lines.Scan(); n++ {
		if n%4 == 1 {
			for _, base := range lines.Text() {
				count[base]++
			}
		}
	}
	return count['G']
}

// Records adds the amounts of fixed-width records.
func Records() int {
	data := bytes.Repeat([]byte("D0042ACME        1250\nC0043INITECH      -75\n"), 10000)
	total := 0
	for at := 0; at+22 <= len(data); at += 22 {
		record := string(data[at : at+22])
		amount, err := strconv.Atoi(strings.TrimSpace(record[15:21]))
		if err != nil {
			fmt.Println("bad record at", at)
			continue
		}
		if record[:1] == "D" {
			total += amount
		}
	}
	return total
}

type burst struct{ from, to int }

// Bursts lists the loud parts of a signal.
func Bursts() int {
	var list []burst
	from := -1
	for i, level := range noise(200000) {
		switch {
		case level > 200 && from < 0:
			from = i
		case level < 20 && from >= 0:
			list = append(list, burst{from, i})
			from = -1
		}
	}
	return len(list) + list[9].to
}

// Smooth computes the moving average of measurements.
func Smooth() int {
	const window = 16
	var values, means []float64
	for _, b := range noise(20000) {
		values = append(values, float64(b)/10)
	}

	for i := window; i < len(values); i++ {
		sum := 0.0
		for _, v := range values[i-window : i] {
			sum += v
		}
		means = append(means, math.Round(sum/window))
	}
	return len(means) + int(means[77])
}

// Level computes the peak and the power of samples in float32.
func Level() int {
	pcm := noise(200000)
	samples := make([]float32, len(pcm)/2)
	for i := range samples {
		samples[i] = float32(int16(binary.LittleEndian.Uint16(pcm[2*i:]))) / 32768
	}

	var peak, power float32
	for _, v := range samples {
		if v > peak {
			peak = v
		}
		power += float32(v * v)
	}
	return int(peak*1000) + int(power)
}

// Redact replaces the digits of a text.
func Redact() int {
	var out strings.Builder
	for _, r := range strings.Repeat("Call 555 0199 before noon. ", 2000) {
		if unicode.IsDigit(r) {
			r = '#'
		}
		out.WriteRune(r)
	}
	return strings.Count(out.String(), "#")
}

// Short is the worst case for bytecode: a loop of three iterations inside an interpreted one.
func Short() int {
	rows, sums := [][]int{{1, 2, 3}, {4, 5, 6}}, map[int]int{}
	for i := range 50000 {
		sum := 0
		for _, v := range rows[i&1] {
			sum += v
		}
		sums[i&7] = sum
	}
	return sums[3]
}

// Mixed is the other one: every second iteration needs the interpreter.
func Mixed() int {
	count := map[byte]int{}
	for _, b := range noise(100000) {
		if b&1 == 0 {
			count[b]++
		}
	}
	return count[0]
}
