package e2e

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// healthy holds the series of a healthy node, with one value per minute, in promtool's notation.
var healthy = map[string]string{
	`up{job="wakefs",instance="a"}`:                                          `1+0x3000`,
	`wakefs_ready{instance="a"}`:                                             `1+0x3000`,
	`wakefs_writable{instance="a"}`:                                          `1+0x3000`,
	`wakefs_free_bytes{instance="a"}`:                                        `5e11-1e6x3000`,
	`wakefs_data_free_bytes{instance="a"}`:                                   `5e10+0x3000`,
	`wakefs_data_deleted{instance="a"}`:                                      `0+0x3000`,
	`wakefs_writes_stalled_seconds{instance="a"}`:                            `0+0x3000`,
	`wakefs_metadata_stopped{instance="a"}`:                                  `0+0x3000`,
	`wakefs_metadata_copy_seconds{instance="a"}`:                             `3600+0x3000`,
	`wakefs_metadata_violations{instance="a"}`:                               `0+0x3000`,
	`wakefs_metadata_differences_total{instance="a"}`:                        `1+0x3000`,
	`wakefs_unreadable_stripes{instance="a"}`:                                `0+0x3000`,
	`wakefs_degraded_stripes{instance="a"}`:                                  `0+0x3000`,
	`wakefs_below_target_bytes{instance="a"}`:                                `0+0x3000`,
	`wakefs_protection_stalled{instance="a"}`:                                `0+0x3000`,
	`wakefs_disk_failed{instance="a",disk="/disk1"}`:                         `0+0x3000`,
	`wakefs_disk_latency_seconds{instance="a",disk="/disk1"}`:                `0.01+0x3000`,
	`wakefs_mount_waited_seconds_total{instance="a",mount="van:/mnt"}`:       `0+0.5x3000`,
	`wakefs_mount_request_seconds_bucket{instance="a",op="flush",le="0.1"}`:  `0+100x3000`,
	`wakefs_mount_request_seconds_bucket{instance="a",op="flush",le="3.2"}`:  `0+100x3000`,
	`wakefs_mount_request_seconds_bucket{instance="a",op="flush",le="+Inf"}`: `0+100x3000`,
	`wakefs_trigger_dead_letters{instance="a",trigger="f"}`:                  `0+0x3000`,
	`wakefs_trigger_backlog{instance="a",trigger="f"}`:                       `5+0x3000`,
	`wakefs_offsite_info{instance="a",state="on"}`:                           `1+0x3000`,
	`wakefs_offsite_point_age_seconds{instance="a"}`:                         `0+60x3000`,
	`wakefs_offsite_waiting_seconds{instance="a"}`:                           `3000+0x3000`,
	`wakefs_offsite_interval_seconds{instance="a"}`:                          `900+0x3000`,
}

// faults holds, for each alert, the one series that differs when it should fire.
var faults = map[string][2]string{
	"WakefsDown":              {`up{job="wakefs",instance="a"}`, `0+0x3000`},
	"WakefsNotReady":          {`wakefs_ready{instance="a"}`, `0+0x3000`},
	"WakefsFull":              {`wakefs_free_bytes{instance="a"}`, `5e8+0x3000`},
	"WakefsNotWritable":       {`wakefs_writable{instance="a"}`, `0+0x3000`},
	"WakefsUnreadable":        {`wakefs_unreadable_stripes{instance="a"}`, `3+0x3000`},
	"WakefsDataDeleted":       {`wakefs_data_deleted{instance="a"}`, `1+0x3000`},
	"WakefsWritesStalled":     {`wakefs_writes_stalled_seconds{instance="a"}`, `30+60x3000`},
	"WakefsMetadataStopped":   {`wakefs_metadata_stopped{instance="a"}`, `1+0x3000`},
	"WakefsMetadataDamaged":   {`wakefs_metadata_violations{instance="a"}`, `2+0x3000`},
	"WakefsMetadataDiffered":  {`wakefs_metadata_differences_total{instance="a"}`, `0+0x2500 1+0x500`},
	"WakefsMetadataDiskFull":  {`wakefs_data_free_bytes{instance="a"}`, `1e8+0x3000`},
	"WakefsSlow":              {`wakefs_mount_request_seconds_bucket{instance="a",op="flush",le="0.1"}`, `0+1x3000`},
	"WakefsDiskFailed":        {`wakefs_disk_failed{instance="a",disk="/disk1"}`, `1+0x3000`},
	"WakefsDiskSlow":          {`wakefs_disk_latency_seconds{instance="a",disk="/disk1"}`, `0.4+0x3000`},
	"WakefsNotCopied":         {`wakefs_metadata_copy_seconds{instance="a"}`, `0+60x3000`},
	"WakefsMountSlow":         {`wakefs_mount_waited_seconds_total{instance="a",mount="van:/mnt"}`, `0+30x3000`},
	"WakefsNotRepaired":       {`wakefs_degraded_stripes{instance="a"}`, `7+0x3000`},
	"WakefsUnderprotected":    {`wakefs_below_target_bytes{instance="a"}`, `5e6+0x3000`},
	"WakefsProtectionStalled": {`wakefs_protection_stalled{instance="a"}`, `1+0x3000`},
	"WakefsFullInAWeek":       {`wakefs_free_bytes{instance="a"}`, `5e11-1e8x3000`},
	"WakefsDeadLetters":       {`wakefs_trigger_dead_letters{instance="a",trigger="f"}`, `2+0x3000`},
	"WakefsBacklog":           {`wakefs_trigger_backlog{instance="a",trigger="f"}`, `500+0x3000`},
	"WakefsOffsiteLate":       {`wakefs_offsite_waiting_seconds{instance="a"}`, `3600+0x3000`},
	"WakefsOffsiteLocked":     {`wakefs_offsite_info{instance="a",state="locked"}`, `1+0x3000`},
	"WakefsOffsiteOnly":       {`wakefs_offsite_only_stripes{instance="a"}`, `7+0x3000`},
}

// TestAlerts checks that no alert fires for a healthy node, and that each fault fires only its own.
func TestAlerts(t *testing.T) {
	rules, err := filepath.Abs("../dist/monitoring/wakefs.rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(rules)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(string(text), -1) {
		if _, ok := faults[m[1]]; !ok {
			t.Errorf("no fault is known that makes %s fire", m[1])
		}
	}
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("needs promtool, which is in Debian's package prometheus")
	}
	var b strings.Builder
	fmt.Fprintf(&b, "rule_files: [%q]\nevaluation_interval: 30m\ntests:\n", rules)
	for _, alert := range append([]string{""}, slices.Sorted(maps.Keys(faults))...) {
		series, fires := maps.Clone(healthy), "[]"
		if alert != "" {
			series[faults[alert][0]] = faults[alert][1]
			fires = fmt.Sprintf("[{labels: '{alertname=%q}', value: 1}]", alert)
		}
		fmt.Fprintf(&b, "  - interval: 1m\n    name: %q\n    input_series:\n", alert)
		for name, values := range series {
			fmt.Fprintf(&b, "      - {series: '%s', values: '%s'}\n", name, values)
		}
		fmt.Fprintf(&b,
			"    promql_expr_test: [{expr: 'count by (alertname) (ALERTS{alertstate=\"firing\"})', eval_time: 49h, exp_samples: %s}]\n", fires)
	}
	file := filepath.Join(t.TempDir(), "alerts.yml")
	if err := os.WriteFile(file, []byte(b.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(promtool, "test", "rules", file, "testdata/offsite-alerts.yml").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
