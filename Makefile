# wakefs: `make help` lists what there is.
SHELL := /bin/bash
.DEFAULT_GOAL := help
GO ?= go
# An older Go switches to the toolchain of go.mod for some commands only: in 1.24, not for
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
PACKAGES ?= ./...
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
ORDERED := ./triggers/worker ./...
# Each pass of the tests keeps its events in bin/results, for the summary and for
# `gotestsum tool slowest`.
TEST = $(GOTESTSUM) --format pkgname --format-hide-empty-pkg --jsonfile bin/results/$@.json
PLAIN_NODES := WAKEFS_BIN=$(CURDIR)/bin/wakefs
PROGRAMS := $(PLAIN_NODES) WAKEFS_RACE_BIN=$(CURDIR)/bin/wakefs-race
E2E := ./cmd/wakefs/e2e
# Each other package is also tested with the race detector, unless it is named here. These have no
# goroutines of ours, so the detector finds nothing, and takes ten times as long. sdktest and
# wakefs-csi are here because the SDKs and gRPC take long to compile.
NO_RACE := ./chunks/conscience ./fs ./meta/internal/membership ./meta/internal/undo ./meta/state \
  ./chunks/protection ./meta/internal/placement ./cmd/wakefs-csi/... \
  ./mount/web/internal/... ./fs/node/internal/activity ./triggers/internal/written \
  ./mount/posixtest ./mount/s3/sdktest ./triggers/conformance/random ./triggers/examples/... \
  ./triggers/internal/sandboxinit ./triggers/internal/sched ./triggers/wake/... ./cmd/wakefs/internal/wrap \
  ./fs/acl ./fs/node/admin ./meta/internal/pending ./mount/s3/internal/sign ./triggers/layout \
  ./chunks/ec ./cmd/wakefs/internal/source ./fs/client/internal/writelog ./fs/internal/... \
  $(addprefix ./fs/node/internal/,datadir diagnosis grants metrics offsite/repo) ./fs/sysmem \
  ./fs/testkit ./meta/internal/datadir ./meta/internal/history ./mount/s3/accesskey \
  ./mount/s3/internal/checksum ./triggers/hosttest ./triggers/install ./triggers/script/calc \
  ./triggers/worker/engine $(addprefix ./triggers/internal/,buildfile buildstore chain fold tail wait workspace)
# These libraries only compute: key exchange, signatures, matching, and the blocks of Pebble's
# tables. Race builds leave them without instrumentation. Add none that has goroutines or atomics,
# or that fills a map or a slice under a sync.Once: the detector would report races that are none.
COMPUTE := crypto/ecdh $(addprefix crypto/internal/fips140/,edwards25519/... mlkem sha3) regexp \
  $(addprefix github.com/cockroachdb/pebble/v2/,sstable/colblk internal/compact internal/invalidating)
# Reports of races need no debug information.
RACE := -race -gcflags=all=-dwarf=false $(foreach p,$(COMPUTE),'-gcflags=$(p)=-dwarf=false -race=false')
# Tests that are too long for `make test-all`, or need an idle machine, have a build tag.
# The last -tags wins, so these repeat the one above.
ALL_TAGS := -tags=pebblegozstd,stress,soak,soakcluster,campaign,sim,upgrade,databases,screenshots,model,survive,crashpoints,kubernetes,mounts,libraries,wide,release
files-with = $(shell grep -rlx --include='*_test.go' '//go:build $(1)' .)
# $(call tagged,TAG): the arguments of `go test` for the tests with that tag, and for no others.
tagged = -tags=pebblegozstd,$(1) -count=1 \
  -run "^($$(sed -n 's/^func \(Test\w*\)(.*/\1/p' $(call files-with,$(1)) | paste -sd '|'))$$" \
  $(sort $(dir $(call files-with,$(1))))
# The simulation changes a table of the runtime; see fs/node/sim_clock_test.go.
SIM = -ldflags=-checklinkname=0 $(call tagged,sim)
.NOTPARALLEL:

# The gate has fixed seeds. The long targets take a new one, unless WAKEFS_SEED is set.
LONG := campaign compiled databases fuzz-scripts jobs kernels kubernetes libraries model mounts other-server \
  posix samples schedules small soak soak-cluster stress survive systemd test-release upgrade whole-files wide
SEED := $(or $(WAKEFS_SEED),$(shell echo $$((1 + RANDOM * 32768 + RANDOM))))
$(LONG): export WAKEFS_SEED := $(SEED)
$(LONG): seed

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  %-13s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: seed
seed:
	@echo "To repeat this run, set WAKEFS_SEED=$(SEED)"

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

bin/axe.min.js: .ci/axe
	./.ci/axe $@

.PHONY: programs
programs: bin/axe.min.js ## install the programs that the tests of the samples, the README, the console, the model and the disks run
	@./.ci/deps $(SAMPLE_PROGRAMS) curl chromium acl attr jupyter-nbconvert python3-ipykernel fio btrfs-progs

.PHONY: run
run: deps build ## run a node with the sample functions; it mounts ./mnt, serves the console and S3, and takes more FLAGS
	./bin/wakefs up --data $(RUN_DIR) --mount $(MNT) $(addprefix --sample ,$(SAMPLES)) --web $(WEB) --s3 $(S3) $(FLAGS)

# make test leaves out these packages, which compile large libraries or test the tests' own tools,
# and the tests that call testkit.Slow.
SLOW_PACKAGES := ./bench/... ./cmd/wakefs-csi/... ./mount/posixtest ./mount/s3/sdktest \
  ./triggers/conformance/... ./triggers/examples/csv2parquet
# $(call all-but,PACKAGES)
all-but = $$($(GO) list $(ORDERED) | grep -vxF "$$($(GO) list $(1))")
UNIT_AND_JOURNEYS = $(PLAIN_NODES) WAKEFS_E2E=journeys $(TEST) -- $(TEST_FLAGS) -p $(AT_ONCE)

.PHONY: test
test: deps build ## the quick unit tests, and each feature's main journey through a real mount
	@./.ci/deps python3 curl
	@$(UNIT_AND_JOURNEYS) -short $(call all-but,$(SLOW_PACKAGES))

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
	+@GOPROXY=off chrt --idle 0 $(MAKE) --no-print-directory lint >bin/lint.log 2>&1 & linting=$$!; \
	  $(MAKE) --no-print-directory -k -o deps -o programs -o build $(1); tested=$$?; \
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
	$(call with-lint,check-cached check-programs check-race check-sim check-e2e)

# Go's cache of results skips the tests that a change cannot affect. It does not see what a started
# program reads, so the packages that import os/exec always run.
START_PROGRAMS = $$($(GO) list -f '{{.ImportPath}} {{.Imports}} {{.TestImports}} {{.XTestImports}}' ./... | \
  grep os/exec | cut -d ' ' -f 1)

.PHONY: check-cached
check-cached: deps
	$(TEST) -- $(filter-out -count=1,$(TEST_FLAGS)) -p $(AT_ONCE) $(call all-but,$(START_PROGRAMS))

.PHONY: check-programs
check-programs: deps build
	@./.ci/deps python3 curl
	$(UNIT_AND_JOURNEYS) $(START_PROGRAMS)

.PHONY: check-race
check-race: deps gcc build
	$(PLAIN_NODES) $(TEST) --raw-command -- env CGO_ENABLED=1 $(GO) test -json $(RACE) $(TEST_FLAGS) \
	  -p $(AT_ONCE) ./meta ./fs/client ./fs/wire ./fs/disk ./chunks \
	  $(addprefix ./triggers/internal/,dispatch deploy run calllog)

.PHONY: check-sim
check-sim:
	WAKEFS_SCHEDULES=3 $(TEST) -- $(TEST_FLAGS) $(SIM)

.PHONY: check-e2e
check-e2e: deps build
	$(PLAIN_NODES) WAKEFS_E2E=guarantees $(TEST) -- $(TEST_FLAGS) $(E2E)

# With make test, these passes run every test, and twice only if once is with the race detector.
PASSES := test-slow test-large test-race test-sim test-e2e

.PHONY: test-all
test-all: deps gcc ## all that must pass: test and test-rest (about 45 minutes on two cores)
	@$(MAKE) --no-print-directory build & compiling=$$!; \
	  $(MAKE) --no-print-directory programs; installed=$$?; wait $$compiling && exit $$installed
	@rm -rf bin/results
	$(call with-lint,test $(PASSES))

.PHONY: test-rest
test-rest: deps gcc programs build ## lint, test-slow, test-large, test-race, test-sim and test-e2e
	$(call with-lint,$(PASSES))

.PHONY: gate
gate: ## .ci/run: test-all with all servers that tests need, and no unexpected skip; needs root
	./.ci/run

# One pass as the gate runs it, such as gate-test-race.
gate-%:
	./.ci/run $*

.PHONY: nightly
nightly: ## one of the long targets, another on each day
	$(MAKE) $(word $(shell echo $$(($$(date +%s) / 86400 % $(words $(LONG)) + 1))),$(LONG))

.PHONY: test-slow
test-slow: deps programs build ## the unit tests that make test skips as slow
	$(PLAIN_NODES) $(TEST) -- $(TEST_FLAGS) -p $(AT_ONCE) \
	  $$(GO=$(GO) ./.ci/find-tests $(call all-but,$(SLOW_PACKAGES)))

.PHONY: test-large
test-large: deps programs build ## the packages that make test leaves out, but for the benchmark, which test-race has
	$(PLAIN_NODES) $(TEST) -- $(TEST_FLAGS) -p $(AT_ONCE) $(filter-out ./bench/...,$(SLOW_PACKAGES))

.PHONY: test-race
test-race: deps gcc programs build ## the packages with goroutines, under the race detector
	$(PROGRAMS) $(TEST) --raw-command -- env CGO_ENABLED=1 $(GO) test -json $(RACE) $(TEST_FLAGS) \
	  -p $(AT_ONCE) $(call all-but,$(E2E) $(NO_RACE))

.PHONY: test-sim
test-sim: gcc ## whole clusters in virtual time, with faults and an operator: named cases and 20 seeds; with -race, the cases and 2 seeds
	$(TEST) -- $(TEST_FLAGS) $(SIM)
	$(GOTESTSUM) --format pkgname --jsonfile bin/results/$@-race.json --raw-command -- \
	  env CGO_ENABLED=1 $(GO) test -json $(RACE) $(TEST_FLAGS) $(SIM)

.PHONY: test-e2e
test-e2e: deps gcc programs build ## the end-to-end tests that make test leaves out, or runs without the race detector
	CGO_ENABLED=1 $(GO) build $(TOOLS) $(RACE) -ldflags=-w -o bin/wakefs-race ./cmd/wakefs
	$(PROGRAMS) WAKEFS_E2E=others $(TEST) -- $(TEST_FLAGS) -timeout 40m -parallel 6 $(E2E)

.PHONY: stress
stress: deps build ## the tests with the build tag stress, one at a time; needs an idle machine
	$(PROGRAMS) $(TEST) -- -timeout 20m -p 1 -parallel 1 $(call tagged,stress)

.PHONY: race
race: gcc ## all tests with the race detector (PACKAGES=./meta: only those)
	CGO_ENABLED=1 $(GO) test $(RACE) $(TEST_FLAGS) $(PACKAGES)

.PHONY: lint
lint: ## gofmt, go vet and staticcheck, also of tagged tests; apidiff against the releases
	@out=$$(gofmt -l .); if [ -n "$$out" ]; then echo "not gofmt-ed:"; echo "$$out"; exit 1; fi
	$(GO) vet $(TOOLS) $(ALL_TAGS) ./...
	GOGC=400 GOMEMLIMIT=2GiB $(RUN_TOOL) honnef.co/go/tools/cmd/staticcheck $(ALL_TAGS) ./...
	GOGC=400 GO=$(GO) ./.ci/apidiff

.PHONY: lint-modules
lint-modules:
	$(GO) mod download
	$(GO) -C .ci/tools mod download

.PHONY: workflows
workflows: ## check the workflows for GitHub
	$(GO) run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12

.PHONY: vulnerabilities
vulnerabilities: ## look up Go and the libraries in Go's database of vulnerabilities
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./cmd/...

.PHONY: test-release
test-release: deps ## make a release twice in clones, compare the bytes, and follow the README in its archive
	$(GO) test -v -timeout 1h $(call tagged,release)

.PHONY: posix
posix: deps build ## the POSIX suite with its long cases: on a node, a remote mount, and with a token for one folder
	$(PLAIN_NODES) WAKEFS_BIG=1 $(GO) test -count=1 -timeout 3h -run '^TestPosix(OnRemoteMount|WithFolderToken)?$$' $(E2E)

# $(call from-conda,FOLDER,PACKAGES) installs programs that Debian lacks.
define from-conda
	@command -v micromamba >/dev/null || { echo "this needs micromamba: install it, then try again" >&2; exit 1; }
	micromamba create -qy -p $(CURDIR)/$(1) --override-channels -c conda-forge $(2)
endef

bin/minio/bin/minio:
	$(call from-conda,bin/minio,minio-server)

.PHONY: other-server
other-server: bin/minio/bin/minio ## the S3 client of the off-site copy against MinIO; needs root
	@./.ci/deps iproute2 curl
	$(GO) test -c -vet=off -o bin/bucket.test ./mount/s3/bucket
	./.ci/with-minio bin/minio/bin/minio bin/bucket.test -test.v -test.run '^TestOtherServer$$'

.PHONY: fuzz
fuzz: ## each fuzz target for 20 s
	@set -e; for p in $$($(GO) list ./...); do \
	  for f in $$($(GO) test -list '^Fuzz' $$p | grep ^Fuzz || true); do \
	    echo "$$p $$f"; $(GO) test -run '^$$' -fuzz "^$$f$$" -fuzztime 20s $$p; done; done

KERNEL_TESTS := ^Test(Keeper(Journey|OfRemoteMount|FileArrivesOnce|LostLock|Timeout)|LockRenews|OldKernel)

.PHONY: kernels
kernels: ## the programs' sandbox, the keeper, the page cache and the POSIX suite on two kernels of Debian 12, in qemu (45 minutes)
	@./.ci/deps $(if $(findstring arm64,$(KERNELS_FLAGS)),qemu-system-arm,qemu-system-x86) python3
	$(GO) build -o bin/wakefs-kernels ./mount/kernels
	$(if $(findstring --package,$(KERNELS_FLAGS)),,./bin/wakefs-kernels --package ./triggers/internal/command $(KERNELS_FLAGS))
	$(if $(findstring --package,$(KERNELS_FLAGS)),,./bin/wakefs-kernels --package ./mount/device $(KERNELS_FLAGS))
	$(if $(findstring --package,$(KERNELS_FLAGS)),,./bin/wakefs-kernels --package $(E2E) --run '$(KERNEL_TESTS)' $(KERNELS_FLAGS))
	./bin/wakefs-kernels $(KERNELS_FLAGS)

.PHONY: systemd
systemd: build ## the Debian package under systemd, in qemu, as root on amd64; EARLIER=FILE.deb adds an upgrade from that
	@./.ci/deps qemu-system-x86 mmdebstrap e2fsprogs
	./cmd/wakefs/dist/vmtest/run bin/wakefs bin/systemd $(EARLIER)

.PHONY: fuzz-scripts
fuzz-scripts: ## compare scripts with the Go compiler: Go's own test programs and 1,000 random ones
	WAKEFS_GO_TEST=$${WAKEFS_GO_TEST:-.} \
	  WAKEFS_COUNT=$${WAKEFS_COUNT:-1000} $(GO) test -v -count=1 -timeout 14h ./triggers/conformance

.PHONY: libraries
libraries: deps build ## download 27 popular libraries, and compare their output and CPU time in functions with plain Go
	$(PLAIN_NODES) $(GO) test -v -timeout 1h -p 1 $(call tagged,libraries)

# The worker's tests of budgets, hostile scripts, programs, HTTP and TCP.
BOTH_WAYS := ^Test(Budget|Hostile|LeftoverGoroutine|ContextEnds|Program|Outbound|Connections)

.PHONY: compiled
compiled: export WAKEFS_COMPILED = 1
compiled: deps build ## the tests of the worker, the samples and confinement, and the campaign, with compiled functions
	$(GO) test $(TEST_FLAGS) -run '$(BOTH_WAYS)' ./triggers/worker
	$(GO) test $(TEST_FLAGS) -run '^TestLibraryRuns$$' ./triggers/examples
	$(PLAIN_NODES) $(GO) test $(TEST_FLAGS) -run '^TestConfinedFunction$$' $(E2E)
	$(MAKE) --no-print-directory -o deps -o build campaign

.PHONY: campaign
campaign: deps build ## exactly once: functions on 20,000 files while workers and the node are killed
	$(PLAIN_NODES) $(GO) test -v -timeout 90m $(call tagged,campaign)

.PHONY: soak-cluster
soak-cluster: deps build ## five nodes, of which up to two are killed or frozen, for 20 minutes
	$(PLAIN_NODES) $(GO) test -v -timeout 3h $(call tagged,soakcluster)

SMALL_FILES ?= 1000000
SMALL = ./bin/wakefs-kernels -v --package ./bench/internal/small --disk bin/small --cpus 1 $(KERNELS_FLAGS)

.PHONY: small
small: deps build ## a mixed load and a million files with default flags, on a machine with 512 MB and in a container of 400 MiB, in qemu
	@./.ci/deps qemu-system-x86 e2fsprogs
	$(GO) build -o bin/wakefs-kernels ./mount/kernels
	./bench/internal/small/fill bin/wakefs $(CURDIR)/bin/small $(SMALL_FILES)
	$(SMALL) --run SmallMachine --memory 512 linux-image-cloud-amd64
	$(SMALL) --run SmallContainer --memory 2048 linux-image-cloud-amd64

.PHONY: wide
wide: ## a simulated cluster that grows to 100 nodes (WAKEFS_NODES)
	@# The variable runs it without the child process of a simulation, which has three minutes.
	WAKEFS_TEST_SIMULATED=TestWideCluster $(GO) test -v -timeout 2h -ldflags=-checklinkname=0 \
	  -tags=pebblegozstd,sim,wide -count=1 -run '^TestWideCluster$$' ./fs/node

.PHONY: schedules
schedules: ## the simulation of test-sim with 2,000 seeds (WAKEFS_SCHEDULES), from WAKEFS_SEED on
	WAKEFS_SCHEDULES=$${WAKEFS_SCHEDULES:-2000} $(GO) test -timeout 12h $(SIM)

.PHONY: growth
growth: ## the patterns of the manual with 1,000 units of work (WAKEFS_GROWTH) and with ten times as many
	WAKEFS_GROWTH=$${WAKEFS_GROWTH:-1000} WAKEFS_SIMULATION_TIMEOUT=1h \
	  $(GO) test -timeout 1h $(SIM) -v -run '^TestGrowth$$'

.PHONY: jobs
jobs: ## passes and steps amid writers, saves, rollbacks and failovers, in virtual time: 1,000 seeds (WAKEFS_SEEDS), from WAKEFS_SEED on
	WAKEFS_SEEDS=$${WAKEFS_SEEDS:-1000} $(GO) test -timeout 2h $(SIM) -run '^TestJobs$$'

.PHONY: whole-files
whole-files: ## functions without guards amid writers, saves and failovers, in virtual time: 1,000 seeds (WAKEFS_SEEDS), from WAKEFS_SEED on
	WAKEFS_SEEDS=$${WAKEFS_SEEDS:-1000} $(GO) test -timeout 2h $(SIM) -run '^TestWholeFiles$$'

# Each seed has a process of its own; cmd/wakefs/e2e/internal/isolate says why.
.PHONY: samples
samples: deps build ## the samples' results against their files, after random changes: 200 seeds (WAKEFS_SEEDS), from WAKEFS_SEED on; needs root
	@./.ci/deps python3
	$(GO) test -c -vet=off -o bin/e2e.test $(E2E)
	cd $(E2E) && seq $(SEED) $$(($(SEED) + $${WAKEFS_SEEDS:-200} - 1)) | xargs -P $(AT_ONCE) -I {} \
	  env $(PLAIN_NODES) WAKEFS_SEED={} WAKEFS_SEEDS=1 \
	  $(CURDIR)/bin/e2e.test -test.timeout 20m -test.run '^TestSamplesAgainstTheirFiles$$'

.PHONY: model
model: deps build ## the model of the whole product, on one node and on three: 1,000 seeds each (WAKEFS_SEEDS), from WAKEFS_SEED on
	@./.ci/deps acl attr
	$(PLAIN_NODES) $(GO) test -v -timeout 12h $(call tagged,model)
	WAKEFS_SEEDS=$${WAKEFS_SEEDS:-1000} $(PLAIN_NODES) $(GO) test -count=1 -timeout 2h ./meta $(E2E) \
	  -run '^Test(MovedFolderAgainstTwin|CopiesPassBarriers)$$'

.PHONY: upgrade
upgrade: deps build ## upgrade three nodes under load from releases 0.2.0 to 0.8.0, built from the git history
	$(PLAIN_NODES) $(GO) test -v -timeout 2h -parallel 1 $(call tagged,upgrade)

.PHONY: databases
databases: deps build ## PostgreSQL and a file system image overwrite small disks for 20 minutes
	@./.ci/deps postgresql fio e2fsprogs
	$(PLAIN_NODES) $(GO) test -v -timeout 90m $(call tagged,databases)

.PHONY: survive
survive: deps build ## programs on a mount with a keeper, through 1,000 kills (WAKEFS_KILLS) in each of three setups (an hour)
	@./.ci/deps postgresql git
	$(GO) build -tags=pebblegozstd,crashpoints -o bin/wakefs-crashing ./cmd/wakefs
	WAKEFS_BIN=$(CURDIR)/bin/wakefs-crashing $(GO) test -v -timeout 4h -parallel 2 $(call tagged,survive)

.PHONY: mounts
mounts: deps build ## locks, claims, logs and databases on several mounts, through 500 faults (WAKEFS_FAULTS); needs root
	@./.ci/deps postgresql iproute2
	$(PLAIN_NODES) $(GO) test -v -timeout 12h $(call tagged,mounts)

bin/kubernetes/bin/kubelet:
	$(call from-conda,bin/kubernetes,kubernetes-server=1.34 kubernetes-client=1.34 etcd coredns)

.PHONY: kubernetes
kubernetes: deps build csi bin/kubernetes/bin/kubelet ## the manifests on a real Kubernetes, with kills and upgrades; needs root (five minutes)
	@./.ci/deps containerd runc containernetworking-plugins busybox-static iproute2
	PATH="$(CURDIR)/bin/kubernetes/bin:$$PATH" $(GO) test -v -timeout 40m $(call tagged,kubernetes)

.PHONY: soak
soak: deps build ## one node, 300 rounds of kills, lost or corrupt disks, lost or stale metadata
	$(PLAIN_NODES) $(GO) test -v -timeout 5h $(call tagged,soak)

.PHONY: bench
bench: deps build ## compare a node with the local disk (an hour; BENCH_FLAGS=--quick takes minutes)
	@./.ci/deps iproute2 strace rsync inotify-tools sqlite3 python3-numpy
	$(GO) build -o bin/wakefs-bench ./bench
	./bin/wakefs-bench --wakefs bin/wakefs $(BENCH_FLAGS)

.PHONY: screenshots
screenshots: deps build bin/axe.min.js ## save each page of the console in bin/screenshots, and the manual's pictures
	@./.ci/deps chromium fonts-dejavu-core ffmpeg nginx-light openssl curl acl
	$(PLAIN_NODES) $(GO) test -timeout 20m $(call tagged,screenshots)

.PHONY: docs
docs: ## generate docs/COMMANDS.md and docs/API.md from the help texts and the comments
	$(GO) test -vet=off ./cmd/wakefs/internal/cli ./triggers/wake -run '^TestPageOf' -rewrite

.PHONY: cover
cover: ## test coverage by package
	$(GO) test -cover ./...

.PHONY: clean
clean: ## remove what was built
	rm -rf bin
