package chargeback

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// writeBills updates the months of which a day has changed since they were written.
func (b *books) writeBills() {
	entries, err := b.c.ReadDir(Out)
	b.check(Out, err)
	written := map[string]time.Time{}
	for _, e := range entries {
		written[e.Name()] = e.ChangeTime()
	}

	changed := map[string][]string{} // dates by month
	for name, at := range written {
		date := strings.TrimSuffix(name, ".csv")
		if _, err := time.Parse(time.DateOnly, date); err != nil || date == name {
			continue
		}
		if month := date[:7]; b.days[date] != nil || at.After(written[month+"-days.csv"]) {
			changed[month] = append(changed[month], date)
		}
	}
	for month, dates := range changed {
		b.writeMonth(month, dates)
	}
}

// writeMonth replaces some days in the bills of a month.
func (b *books) writeMonth(month string, changed []string) {
	name := path.Join(Out, month+"-days.csv")
	days := map[key][]float64{}
	add := func(bill map[key][]float64, k key, i int, quantity float64) {
		if bill[k] == nil {
			bill[k] = make([]float64, len(b.metrics))
		}
		bill[k][i] += quantity
	}

	_, rows, _ := strings.Cut(string(b.read(name)), "\n")
	for _, record := range b.parse(name, rows) {
		for i := 0; i < len(b.metrics) && 4+i < len(record) && !slices.Contains(changed, record[0]); i++ {
			quantity, err := strconv.ParseFloat(record[4+i], 64)
			b.check(name, err)
			add(days, key{record[0], record[1], record[2]}, i, quantity)
		}
	}
	for _, date := range changed {
		d := b.loadDay(date)
		for hour := range 24 {
			for k, figures := range b.sheetOf(d, fmt.Sprintf("%02d", hour)) {
				k = key{date, k.owner, printable(k.folder)}
				for i, m := range b.metrics {
					add(days, k, i, float64(figures[i])/m.unit)
				}
			}
		}
	}

	total := map[key][]float64{}
	for k, quantities := range days {
		for i, quantity := range quantities {
			add(total, key{month, k.owner, k.folder}, i, quantity)
		}
	}
	b.writeBill(name, "day", days)
	b.writeBill(path.Join(Out, month+".csv"), "month", total)
}

func (b *books) writeBill(name, period string, bill map[key][]float64) {
	header := []string{period, "owner", "folder", "amount"}
	for _, m := range b.metrics {
		header = append(header, m.billed)
	}

	var records [][]string
	for k, quantities := range bill {
		record, amount := []string{k.period, k.owner, k.folder, ""}, 0.0
		for i, quantity := range quantities {
			amount += quantity * b.metrics[i].price
			// Where decimals follow a comma, a spreadsheet takes three after a point for thousands.
			record = append(record, strings.TrimSuffix(strconv.FormatFloat(quantity, 'f', 4, 64), ".0000"))
		}
		record[3] = strconv.FormatFloat(amount, 'f', 4, 64)
		records = append(records, record)
	}

	text := strings.Join(header, ",") + "\n" + format(records)
	if strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII }) {
		text = "\ufeff" + text // without this mark, Excel does not take it for UTF-8
	}
	b.write(name, []byte(text))
}
