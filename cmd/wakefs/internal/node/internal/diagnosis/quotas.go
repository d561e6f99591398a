package diagnosis

import (
	"fmt"
	"net/url"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// checkQuotas reports the folders that refuse writes, or soon will. A refused file is not counted,
// so a folder rarely reaches its limit exactly.
func (d *diagnosis) checkQuotas() {
	if d.QuotasErr != nil {
		d.add(admin.WarningQuotaLow, "", "the usage of the quotas is unknown: "+d.QuotasErr.Error(),
			"if that lasts, see the leader's log")
	}

	isLow := func(used, limit int64) bool { return limit > 0 && limit-used < max(limit/lowShare, 1) }
	for _, q := range d.Quotas {
		var used string
		switch {
		case isLow(q.Bytes, q.MaxBytes):
			percent := int(100 * float64(q.Bytes) / float64(q.MaxBytes)) // alerts compare whole numbers
			used = fmt.Sprintf("%d %% of %s", percent, humanize.IBytes(uint64(q.MaxBytes)))
		case isLow(q.Files, q.MaxFiles):
			used = fmt.Sprintf("%d of %d files", q.Files, q.MaxFiles)
		default:
			continue
		}
		d.add(admin.WarningQuotaLow, "", fmt.Sprintf("the quota of %q is running out: %s used", q.Path, used),
			"delete files there, or raise it with `wakefs quota add`").about(url.PathEscape(q.Path))
	}
}
