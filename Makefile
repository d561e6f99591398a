# wakefs: `make help` lists what there is.
SHELL := /bin/bash
.DEFAULT_GOAL := help
GO ?= go
# An earlier patch release of Go switches to the toolchain of go.mod, but not for gofmt or
# `go run PACKAGE@VERSION`. So all that follows calls that toolchain directly.
export GOROOT := $(shell command -v $(GO) >/dev/null && $(GO) env GOROOT)
ifneq ($(and $(GOROOT),$(wildcard $(GOROOT)/bin/go)),)
override GO := $(GOROOT)/bin/go
export PATH := $(GOROOT)/bin:$(PATH)
endif
RUN_TOOL := $(GO) run -modfile=.ci/tools/go.mod
GOTESTSUM := $(RUN_TOOL) gotest.tools/gotestsum
RUN_DIR ?= .wakefs
MNT ?= mnt
SAMPLES ?= thumbnail csv2json checksum wordindex
# $(call loopback,PORT): that port on loopback, or any free one if something listens there.
loopback = 127.0.0.1:$(if $(shell grep -s ":$$(printf %04X $(1)) 0*:0000 0A" /proc/net/tcp /proc/net/tcp6),0,$(1))
S3 ?= $(call loopback,9000)
WEB ?= $(call loopback,7480)
ARCHS ?= amd64 arm64
# Not ./..., which would also match the functions that a user writes in the checkout.
FOLDERS := bench chunks cmd fs meta mount triggers
ALL := $(FOLDERS:%=./%/...)
PACKAGES ?= $(ALL)
# pebblegozstd selects Pebble's compression in Go: the one in C takes minutes to compile in race
# builds, and the format is the same. With the same flags everywhere the code is compiled only twice:
# as released, and with the race detector, which needs cgo. -trimpath binaries need GOROOT set.
export GOFLAGS += -tags=pebblegozstd -trimpath
export CGO_ENABLED = 0
# .ci/races suppresses reports that are not our races. Test processes exit without a delay. The
# detector clears its records of buffers up to 8 MiB in place, and so avoids two faults per page.
export GORACE := atexit_sleep_ms=0 clear_shadow_mmap_threshold=16777216 suppressions='$(CURDIR)/.ci/races'
# The compiler, the linker and vet collect garbage less often. The tests keep the default.
TOOLS := -toolexec='env GOGC=400'
# make lint runs vet, which would otherwise analyze all dependencies again for each kind of build.
TEST_FLAGS ?= -count=1 -timeout 20m -parallel 4 -vet=off $(TOOLS)
# Many packages' tests spend time waiting, so one more package runs than there are processors.
AT_ONCE ?= $(shell echo $$(($$(nproc) + 1)))
# All packages. In the order of the alphabet, the worker's slow tests would run last and alone.
ORDERED := ./triggers/worker $(ALL)
# Each pass of the tests keeps its events in bin/results, for the summary and for
# `gotestsum tool slowest`.
TEST = $(GOTESTSUM) --format pkgname --format-hide-empty-pkg --jsonfile bin/results/$@.json
PLAIN_NODES := WAKEFS_BIN=$(CURDIR)/bin/wakefs
PROGRAMS := $(PLAIN_NODES) WAKEFS_RACE_BIN=$(CURDIR)/bin/wakefs-race
E2E := ./cmd/wakefs/e2e
# The gate tests these packages with the race detector too. `make race-all` adds the others.
CORE := ./meta ./fs/client ./fs/wire ./fs/disk ./chunks \
  $(addprefix ./triggers/,dispatch deploy run calllog)
# These libraries only compute: key exchange, signatures, matching, and the blocks of Pebble's
# tables. Race builds leave them without instrumentation. Add none that has goroutines or atomics,
# or that fills a map or a slice under a sync.Once: the detector would report races that are none.
COMPUTE := crypto/ecdh $(addprefix crypto/internal/fips140/,edwards25519/... mlkem sha3) regexp \
  $(addprefix github.com/cockroachdb/pebble/v2/,sstable/colblk internal/compact internal/invalidating)
# Reports of races need no debug information.
RACE := -race -gcflags=all=-dwarf=false $(foreach p,$(COMPUTE),'-gcflags=$(p)=-dwarf=false -race=false')
# Without instrumentation, the compiler would call allocators that the detector does not see.
RACE_ENV := CGO_ENABLED=1 GOEXPERIMENT=nosizespecializedmalloc
RACE_TEST = $(PLAIN_NODES) $(TEST) --raw-command -- env $(RACE_ENV) $(GO) test -json $(RACE) $(TEST_FLAGS)
# Tests that are too long for `make test-all`, or need an idle machine, have a build tag.
# The last -tags wins, so these repeat the one above.
ALL_TAGS := -tags=pebblegozstd,stress,soak,soakcluster,campaign,sim,upgrade,databases,screenshots,model,survive,crashpoints,kubernetes,images,mounts,libraries,wide,release,limits,lint
files-with = $(shell grep -rlx --include='*_test.go' '//go:build $(1)' $(FOLDERS:%=./%))
# $(call tagged,TAG): the arguments of `go test` for the tests with that tag, and for no others.
tagged = -tags=pebblegozstd,$(1) -count=1 \
  -run "^($$(sed -n 's/^func \(Test\w*\)(.*/\1/p' $(call files-with,$(1)) | paste -sd '|'))$$" \
  $(sort $(dir $(call files-with,$(1))))
# The simulation changes a table of the runtime; see cmd/wakefs/internal/node/sim_clock_test.go.
SIM = -ldflags=-checklinkname=0 $(call tagged,sim)
.NOTPARALLEL:

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  %-13s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: toolchain
toolchain:
	@./.ci/toolchain $(GO)

.PHONY: build
build: toolchain ## build bin/wakefs, one static binary
	@mkdir -p bin
	@[ -e bin/wakefs ] || echo "The first build compiles all dependencies and takes a few minutes."
	$(GO) build $(if $(wildcard bin/wakefs),,-v) -ldflags='-s -w' -o bin/wakefs ./cmd/wakefs

.PHONY: csi
csi: toolchain ## build bin/wakefs-csi, the driver for Kubernetes
	$(GO) build -o bin/wakefs-csi ./cmd/wakefs-csi

.PHONY: deb
deb: build ## Debian packages in bin, for amd64 and arm64 (ARCHS=amd64: only that)
	@rm -f bin/wakefs_*.deb
	@for arch in $(ARCHS); do \
	  echo "building for $$arch"; \
	  GOARCH=$$arch $(GO) build -ldflags='-s -w' -o bin/$$arch/wakefs ./cmd/wakefs && ./cmd/wakefs/dist/deb $$arch bin/$$arch/wakefs bin/wakefs bin || exit 1; \
	done

RELEASE_DIR = bin/release/$(VERSION)

.PHONY: release
release: ## check that this commit is the release VERSION, and build its archives and packages
	@GO=$(GO) ./cmd/wakefs/dist/release '$(VERSION)' '$(RELEASE_DIR)' $(ARCHS)

.PHONY: publish
publish: release ## attach them to a draft of a release on GitHub, for its tag
	@./.ci/deps gh
	gh release create v$(VERSION) --draft --verify-tag --title 'wakefs $(VERSION)' \
	  --notes-file $(RELEASE_DIR)/NOTES.md $(RELEASE_DIR)/wakefs* $(RELEASE_DIR)/SHA256SUMS

.PHONY: deps
deps: ## install fuse3, if it is needed and missing
	@./.ci/deps

.PHONY: gcc
gcc: ## install a C compiler for the race detector, if it is missing
	@command -v gcc >/dev/null || ./.ci/deps gcc libc6-dev

# The programs that the samples run.
SAMPLE_PROGRAMS := ffmpeg tesseract-ocr tesseract-ocr-eng libreoffice-writer-nogui fonts-dejavu-core \
  poppler-utils libheif-examples clamav python3

# The libraries that a warm start of Python imports.
WARM_LIBRARIES := $(addprefix python3-,lxml matplotlib numpy openpyxl pandas pil scipy sklearn yaml)

bin/axe.min.js: .ci/axe
	./.ci/axe $@

.PHONY: programs
programs: bin/axe.min.js ## install the programs that the tests of the samples, the README, the console, the model, the disks and the benchmark run
	@./.ci/deps $(SAMPLE_PROGRAMS) $(WARM_LIBRARIES) curl chromium acl attr jupyter-nbconvert python3-ipykernel fio btrfs-progs \
	  inotify-tools $(if $(wildcard $(GOROOT)/test),,golang-src)

.PHONY: run
run: deps build ## run a node with the sample functions; it mounts ./mnt, serves the console and S3, and takes more FLAGS
	./bin/wakefs up --data $(RUN_DIR) --mount $(MNT) $(addprefix --sample ,$(SAMPLES)) --web $(WEB) --s3 $(S3) $(FLAGS)

# make test leaves out these packages, which compile large libraries or test the tests' own tools,
# and the tests that call testkit.Slow.
SLOW_PACKAGES := ./bench/... ./cmd/wakefs-csi/... ./mount/posixtest ./cmd/wakefs/e2e/sdktest \
  ./triggers/conformance/... ./triggers/examples/csv2parquet
# $(call all-but,PACKAGES)
all-but = $$($(GO) list $(ORDERED) | grep -vxF "$$($(GO) list $(1))")
UNIT_AND_JOURNEYS = $(PLAIN_NODES) WAKEFS_E2E=journeys $(TEST) -- $(TEST_FLAGS) -p $(AT_ONCE)

REPORT = $(GO) run ./cmd/wakefs/dist/internal/report

# The summary of gotestsum would list each skipped test. Ours has one line for each reason.
.PHONY: test
test: TEST += --hide-summary skipped
test: deps build ## the quick unit tests, and each feature's main journey through a real mount
	@./.ci/deps python3 curl
	@$(UNIT_AND_JOURNEYS) -short $(call all-but,$(SLOW_PACKAGES)); \
	  tested=$$?; $(REPORT) -skips bin/results/$@.json && exit $$tested

.PHONY: test-plain
test-plain: deps build ## all unit tests without the race detector, and those journeys
	@./.ci/deps python3 curl
	$(UNIT_AND_JOURNEYS) $(ORDERED)

# $(call with-lint,TARGETS) runs lint and these passes of the tests, and ends with all failures.
# The tests leave the processors idle for about a tenth of their time. Lint runs in those gaps: it has
# the lowest priority, so that it delays no test. At that priority a download would time out, so
# lint-modules runs before it, and lint has no network.
define with-lint
	+@$(MAKE) --no-print-directory lint-modules
	+@GOPROXY=off chrt --idle 0 ./.ci/timed lint $(MAKE) --no-print-directory lint >bin/lint.log 2>&1 & linting=$$!; \
	  tested=0; for pass in $(1); do \
	    ./.ci/timed $$pass $(MAKE) --no-print-directory -o deps -o programs -o build $$pass || tested=1; \
	  done; \
	  wait $$linting; linted=$$?; \
	  cat bin/lint.log; \
	  for f in $$(grep -lE '"Action":"(build-)?fail"' bin/results/*.json); do \
	    printf '\nFailures of make %s\n' $$(basename $$f .json); \
	    $(GOTESTSUM) --format none --hide-summary skipped --raw-command -- cat $$f; \
	  done; \
	  [ $$tested = 0 ] && [ $$linted = 0 ]
endef

.PHONY: check
check: deps gcc build ## lint, all unit tests and the journeys, the core under the race detector, a short simulation, and a test of each guarantee
	@rm -rf bin/results
	$(call with-lint,check-cached check-programs test-race check-sim check-e2e)

# Go's cache of results skips the tests that a change cannot affect. It does not see what a started
# program reads, so the packages that import os/exec always run.
START_PROGRAMS = $$($(GO) list -f '{{.ImportPath}} {{.Imports}} {{.TestImports}} {{.XTestImports}}' $(ALL) | \
  grep os/exec | cut -d ' ' -f 1)

.PHONY: check-cached
check-cached: deps
	$(TEST) -- $(filter-out -count=1,$(TEST_FLAGS)) -p $(AT_ONCE) $(call all-but,$(START_PROGRAMS))

.PHONY: check-programs
check-programs: deps build
	@./.ci/deps python3 curl
	$(UNIT_AND_JOURNEYS) $(START_PROGRAMS)

.PHONY: check-race
check-race: test-race

.PHONY: check-sim
check-sim:
	WAKEFS_SCHEDULES=3 $(TEST) -- $(TEST_FLAGS) $(SIM)

.PHONY: check-e2e
check-e2e: deps build
	$(PLAIN_NODES) WAKEFS_E2E=guarantees $(TEST) -- $(TEST_FLAGS) $(E2E)

# With make test, these passes run every test, and twice only if once is with the race detector.
PASSES := test-slow test-large test-race test-sim test-e2e

.PHONY: test-all
test-all: deps gcc ## all that must pass: test and test-rest
	@$(MAKE) --no-print-directory build & compiling=$$!; \
	  $(MAKE) --no-print-directory programs; installed=$$?; wait $$compiling && exit $$installed
	@rm -rf bin/results
	$(call with-lint,test $(PASSES))

.PHONY: test-rest
test-rest: deps gcc programs build ## lint, test-slow, test-large, test-race, test-sim and test-e2e
	$(call with-lint,$(PASSES))

.PHONY: gate
gate: ## .ci/run: test-all with all servers that tests need, and a check that every test has run; needs root
	./.ci/run

# One pass as the gate runs it, such as gate-test-race.
gate-%:
	./.ci/run $*

.PHONY: report
report: ## the 30 slowest tests in bin/results; fails at an unexpected skip
	@$(REPORT) $(if $(COMPLETE),-complete '$(ALL)') bin/results/*.json

.PHONY: test-slow
test-slow: deps programs build ## the unit tests that make test skips as slow, unless test-race runs them in full
	$(PLAIN_NODES) $(TEST) -- $(TEST_FLAGS) -p $(AT_ONCE) \
	  $$(GO=$(GO) ./.ci/find-slow '$(CORE)' $(call all-but,$(SLOW_PACKAGES)))

.PHONY: test-large
test-large: deps programs build ## the packages that make test leaves out
	$(PLAIN_NODES) $(TEST) -- $(TEST_FLAGS) -p $(AT_ONCE) $(SLOW_PACKAGES)

.PHONY: test-race
test-race: deps gcc build ## the core packages under the race detector
	$(RACE_TEST) -p $(AT_ONCE) $(CORE)

.PHONY: test-sim
test-sim: ## whole clusters in virtual time, with faults and an operator: named cases and 20 seeds
	$(TEST) -- $(TEST_FLAGS) $(SIM)

.PHONY: test-e2e
test-e2e: deps gcc programs build ## the end-to-end tests that make test leaves out, or runs without the race detector
	$(RACE_ENV) $(GO) build $(TOOLS) $(RACE) -ldflags=-w -o bin/wakefs-race ./cmd/wakefs
	$(PROGRAMS) WAKEFS_E2E=others $(TEST) -- $(TEST_FLAGS) -timeout 40m -parallel 6 $(E2E)

.PHONY: race
race: gcc ## all tests with the race detector (PACKAGES=./meta: only those)
	$(RACE_ENV) $(GO) test $(RACE) $(TEST_FLAGS) $(PACKAGES)

.PHONY: lint
lint: ## gofmt, our rules of style, go vet and staticcheck, also of tagged tests, and mypy
	@out=$$(gofmt -l $(FOLDERS)); if [ -n "$$out" ]; then echo "not gofmt-ed:"; echo "$$out"; exit 1; fi
	@# Beside the tests, lint may wait for a processor for any time.
	$(GO) test -vet=off -timeout 0 $(call tagged,lint)
	$(GO) vet $(TOOLS) $(ALL_TAGS) $(ALL)
	GOGC=400 GOMEMLIMIT=2GiB $(RUN_TOOL) honnef.co/go/tools/cmd/staticcheck $(ALL_TAGS) $(ALL)
	@./.ci/deps mypy
	mypy --strict --cache-dir /dev/null triggers/command/internal/sandboxinit/sitecustomize.py

.PHONY: lint-modules
lint-modules:
	@./.ci/deps mypy
	$(GO) mod download
	$(GO) -C .ci/tools mod download

.PHONY: workflows
workflows: ## check the workflows for GitHub
	$(GO) run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12

.PHONY: vulnerabilities
vulnerabilities: ## look up Go and the libraries in Go's database of vulnerabilities
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./cmd/...

.PHONY: docs
docs: ## generate COMMANDS.md and API.md in docs/reference from the help texts and the comments
	$(GO) test -vet=off ./cmd/wakefs/internal/cli ./triggers/wake -run '^TestPageOf' -rewrite

.PHONY: cover
cover: ## test coverage by package
	$(GO) test -cover $(ALL)

.PHONY: clean
clean: ## remove what was built
	rm -rf bin

include .ci/long.mk
