package admin

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs/funcapi"
)

// PassText says how far a pass has got, as in "1,200 of 5,000 files, about 3 minutes left".
func PassText(p *funcapi.PassProgress) string {
	text := fmt.Sprintf("%s of %s files", humanize.Comma(int64(p.Done)), humanize.Comma(int64(p.Total)))
	if left := time.Duration(p.Left * float64(time.Second)); left >= time.Second {
		text += ", about " + humanize.RelTime(time.Time{}, time.Time{}.Add(left), "left", "")
	}
	return text
}
