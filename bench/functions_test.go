package main

import (
	"bytes"
	"encoding/json"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestFunctionSteps runs the function steps against the real node in WAKEFS_BIN.
func TestFunctionSteps(t *testing.T) {
	binary := os.Getenv("WAKEFS_BIN")
	testkit.NeedRoot(t)
	testkit.NeedFUSE(t)
	if binary == "" {
		t.Skip("needs the binary that WAKEFS_BIN names, as in make test")
	}
	sizes := quickSizes
	sizes.backlog, sizes.hostile, sizes.foreground, sizes.million, sizes.drained = 2000, 100, 300*time.Millisecond, 2000, 200
	sizes.deploys, sizes.passed, sizes.parts = 2, 500, 100
	sizes.sampleDivisor = 1000
	c := &config{wakefs: binary, dir: t.TempDir(), disks: 3, rounds: 1, json: true, sizes: &sizes,
		match: regexp.MustCompile("^(drain|pipeline|deploy|apply|worker|foreground|million|pass|outcomes|samples)$")}
	c.sampleMatch = regexp.MustCompile("^" + sampleRows[0].name() + "$")
	var out bytes.Buffer
	must(t, run(t.Context(), c, &out, &progress{out: t.Output(), start: time.Now()}))
	var back struct {
		Results []jsonResult `json:"results"`
	}
	must(t, json.Unmarshal(out.Bytes(), &back))
	samples := map[string][]float64{}
	for _, r := range back.Results {
		samples[r.Name] = r.Wakefs
	}
	for _, m := range []metric{drainTrivial, drainCopy, deployP50, deployP99, rollbackP99, workerMemory, foreRead,
		foreWrite, busyRead, busyWrite, hostileRead, hostileWrite, millionDisk, millionMemory, millionList, millionLatency,
		millionDrop, millionStall, workersIdle, applyRatio, applyUnchanged, passRate, passAlone, passWrite, passCalls, passLatency,
		outcomesListed, outcomesMemory, pipelineWait, sampleRows[0].growth()} {
		if len(samples[m.name]) == 0 {
			t.Errorf("%s has no figure", m.name)
		}
	}
	wantEmpty(t, c.dir)
}
