# wakefs: `make help` lists what there is.
SHELL := /bin/bash
.DEFAULT_GOAL := help
GO ?= go
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
GOTESTSUM := $(GO) run gotest.tools/gotestsum@v1.13.0
RUN_DIR ?= .wakefs
MNT ?= mnt
ARCHS ?= amd64 arm64
# Pebble's compression in Go instead of C, which the race detector's builds would compile for minutes. The format is the same.
# With the same flags everywhere all is compiled twice: as it is released, and with the race detector, which needs cgo. Binaries
# without paths have to be told of GOROOT.
export GOFLAGS += -tags=pebblegozstd -trimpath
export CGO_ENABLED = 0
export GOROOT := $(shell $(GO) env GOROOT)
# .ci/races: what is no race of ours; the processes of tests do not wait a second at their end.
export GORACE := atexit_sleep_ms=0 suppressions='$(CURDIR)/.ci/races'
TEST_FLAGS ?= -count=1 -timeout 20m -parallel 4
# Each pass of the tests keeps its events in bin/results, for the summary and for
# `gotestsum tool slowest`.
TEST = $(GOTESTSUM) --format pkgname --format-hide-empty-pkg --jsonfile bin/results/$@.json
PROGRAMS := WAKEFS_BIN=$(CURDIR)/bin/wakefs WAKEFS_RACE_BIN=$(CURDIR)/bin/wakefs-race
# Packages are tested with the race detector unless they are named here.
E2E := ./cmd/wakefs
# Without goroutines of ours: the detector finds nothing there, and takes ten times as long.
PLAIN := ./chunks/conscience ./meta/state ./mount/posixtest ./triggers/conformance/random \
  ./triggers/examples/... ./triggers/wake/...
# With and without: they count allocations or memory, test the sandbox as it is released, or run
# fewer cases under the detector (see testkit.Race).
BOTH := ./chunks/ec ./chunks/segment ./fs/disk ./fs/node ./fs/wire ./triggers/conformance \
  ./triggers/worker
# The last -tags wins, so this repeats the one above.
STRESS := -tags=pebblegozstd,stress
STRESS_FILES = $(shell grep -rlx --include='*_test.go' '//go:build stress' .)
.NOTPARALLEL:

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  %-13s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## build bin/wakefs, one static binary
	@mkdir -p bin
	@[ -e bin/wakefs ] || echo "The first build compiles all that wakefs stands on, which takes some minutes. Each package is named as it is done."
	$(GO) build $(if $(wildcard bin/wakefs),,-v) -o bin/wakefs ./cmd/wakefs

.PHONY: deb
deb: build ## Debian packages in bin, for amd64 and arm64 (ARCHS=amd64: only that)
	@rm -f bin/wakefs_*.deb
	@for arch in $(ARCHS); do \
	  echo "building for $$arch"; \
	  GOARCH=$$arch $(GO) build -ldflags='-s -w' -o bin/$$arch/wakefs ./cmd/wakefs && ./cmd/wakefs/dist/deb $$arch bin/$$arch/wakefs bin/wakefs bin || exit 1; \
	done

.PHONY: deps
deps: ## install what Debian's Go machine may lack: fuse3, and a C compiler for the race detector of the tests
	@command -v gcc >/dev/null || set -- gcc libc6-dev; ./.ci/deps "$$@"

.PHONY: run
run: build ## run a node with the sample functions; the file system is ./mnt, ^C ends it
	@./.ci/deps
	./bin/wakefs up --data $(RUN_DIR) --mount $(MNT) --samples

.PHONY: test
test: deps lint build ## everything that must pass: lint, test-race, test-plain, test-e2e; ends with all that failed
	@rm -rf bin/results
	@$(MAKE) --no-print-directory -k -o deps -o build test-race test-plain test-e2e || { \
	  for f in $$(grep -lE '"Action":"(build-)?fail"' bin/results/*.json); do \
	    printf '\nFailures of make %s\n' $$(basename $$f .json); \
	    $(GOTESTSUM) --format none --hide-summary skipped --raw-command -- cat $$f; \
	  done; exit 1; }

.PHONY: test-race
test-race: deps build ## the packages with goroutines, under the race detector
	$(PROGRAMS) $(TEST) --raw-command -- env CGO_ENABLED=1 $(GO) test -json -race $(TEST_FLAGS) \
	  $$($(GO) list ./... | grep -vxF "$$($(GO) list $(E2E) $(PLAIN))")

.PHONY: test-plain
test-plain: deps build ## the packages that need a run without the race detector
	$(PROGRAMS) $(TEST) -- $(TEST_FLAGS) $(BOTH) $(PLAIN)

.PHONY: test-e2e
test-e2e: deps build ## the end-to-end tests: processes and real mounts
	CGO_ENABLED=1 $(GO) build -race -o bin/wakefs-race ./cmd/wakefs
	$(PROGRAMS) $(TEST) -- $(TEST_FLAGS) $(E2E)

.PHONY: stress
stress: deps build ## the tests with the build tag stress, one at a time; needs an idle machine
	$(PROGRAMS) $(TEST) -- $(STRESS) -count=1 -timeout 20m -p 1 -parallel 1 \
	  -run "^($$(sed -n 's/^func \(Test\w*\)(.*/\1/p' $(STRESS_FILES) | paste -sd '|'))$$" \
	  $(sort $(dir $(STRESS_FILES)))

.PHONY: race
race: ## all tests with the race detector
	CGO_ENABLED=1 $(GO) test -race $(TEST_FLAGS) ./...

.PHONY: lint
lint: ## gofmt, go vet and staticcheck, also of tagged tests; apidiff against the releases
	@out=$$(gofmt -l .); if [ -n "$$out" ]; then echo "not gofmt-ed:"; echo "$$out"; exit 1; fi
	$(GO) vet $(STRESS) ./...
	$(GO) run $(STATICCHECK) $(STRESS) ./...
	GO=$(GO) ./.ci/apidiff

.PHONY: fuzz
fuzz: ## each fuzz target for 20 s
	@set -e; for p in $$($(GO) list ./...); do \
	  for f in $$($(GO) test -list '^Fuzz' $$p | grep ^Fuzz || true); do \
	    echo "$$p $$f"; $(GO) test -run '^$$' -fuzz "^$$f$$" -fuzztime 20s $$p; done; done

.PHONY: kernels
kernels: ## the POSIX suite on mounts in Debian 12's kernel and in a newer one, booted in qemu (half an hour; KERNELS_FLAGS="--arch arm64": on an ARM machine; --help)
	@./.ci/deps $(if $(findstring arm64,$(KERNELS_FLAGS)),qemu-system-arm,qemu-system-x86)
	$(GO) build -o bin/wakefs-kernels ./mount/kernels
	./bin/wakefs-kernels $(KERNELS_FLAGS)

.PHONY: fuzz-scripts
fuzz-scripts: ## random programs as scripts against the Go compiler (WAKEFS_SEED=N, WAKEFS_COUNT=N; WAKEFS_KEEP=DIR keeps those that differ, made small), after all of Go's own test programs
	CGO_ENABLED=0 WAKEFS_GO_TEST=$${WAKEFS_GO_TEST:-.} $(GO) test ./triggers/conformance -run '^TestGo$$' -count=1 -timeout 2h
	CGO_ENABLED=0 WAKEFS_SEED=$${WAKEFS_SEED:-$$RANDOM} WAKEFS_COUNT=$${WAKEFS_COUNT:-1000} $(GO) test ./triggers/conformance -run '^TestRandom$$' -v -count=1 -timeout 12h

.PHONY: campaign
campaign: deps build ## exactly once at scale: functions over 20,000 files while workers and the node are killed (WAKEFS_SEED=N, WAKEFS_CAMPAIGN_FILES=N)
	WAKEFS_BIN=$(CURDIR)/bin/wakefs WAKEFS_CAMPAIGN_FILES=$${WAKEFS_CAMPAIGN_FILES:-20000} \
	  $(GO) test ./cmd/wakefs -run '^TestCampaign$$' -v -count=1 -timeout 90m

.PHONY: soak-cluster
soak-cluster: deps build ## five nodes, of which up to two are killed or frozen again and again for 20 minutes (WAKEFS_SEED=N, WAKEFS_SOAK_CLUSTER=TIME)
	WAKEFS_BIN=$(CURDIR)/bin/wakefs WAKEFS_SOAK_CLUSTER=$${WAKEFS_SOAK_CLUSTER:-20m} $(GO) test -count=1 -v -timeout 3h -run '^TestSoakCluster$$' ./cmd/wakefs

.PHONY: schedules
schedules: ## 500 clusters in one process, by seed: partitions, losses of power, freezes, slow and failing disks, clocks that jump (WAKEFS_SEED=N, WAKEFS_SCHEDULES=N)
	WAKEFS_SCHEDULES=$${WAKEFS_SCHEDULES:-500} $(GO) test -count=1 -v -timeout 3h -parallel 4 -run '^TestSchedules$$' ./fs/node

.PHONY: soak
soak: deps build ## nothing is lost: 300 rounds of kills, lost, rotten and replaced disks, lost and older metadata (WAKEFS_SEED=N, WAKEFS_SOAK=ROUNDS)
	WAKEFS_BIN=$(CURDIR)/bin/wakefs WAKEFS_SOAK=$${WAKEFS_SOAK:-300} $(GO) test ./cmd/wakefs -run '^TestSoak$$' -v -count=1 -timeout 5h

.PHONY: bench
bench: deps build ## measure a node against the local disk (a quarter of an hour; BENCH_FLAGS=--quick: a minute)
	$(GO) build -o bin/wakefs-bench ./bench
	./bin/wakefs-bench --wakefs bin/wakefs $(BENCH_FLAGS)

.PHONY: cover
cover: ## test coverage by package
	$(GO) test -cover ./...

.PHONY: clean
clean: ## remove what was built
	rm -rf bin
