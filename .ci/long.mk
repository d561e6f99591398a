# The targets that are too long for the gate, or need an idle machine. The Makefile includes this file.

# The gate has fixed seeds. The long targets take a new one, unless WAKEFS_SEED is set.
LONG := appends campaign compiled databases fuzz-scripts images jobs kernels kubernetes ledger libraries limits \
  model mounts other-server pipelines posix race-all samples schedules seeds small soak soak-cluster stress survive \
  systemd test-machines test-release upgrade whole-files wide
SEED := $(or $(WAKEFS_SEED),$(shell echo $$((1 + RANDOM * 32768 + RANDOM))))
$(LONG): export WAKEFS_SEED := $(SEED)
$(LONG): seed

.PHONY: seed
seed:
	@echo "To repeat this run, set WAKEFS_SEED=$(SEED)"

.PHONY: nightly
nightly: ## one of the long targets, another on each day
	$(MAKE) $(word $(shell echo $$(($$(date +%s) / 86400 % $(words $(LONG)) + 1))),$(LONG))

# These packages have no goroutines of ours, so the race detector finds nothing, and takes ten times
# as long. sdktest and wakefs-csi are here because the SDKs and gRPC take long to compile.
NO_RACE := ./chunks/conscience ./fs ./meta/internal/membership ./meta/internal/undo ./meta/internal/state \
  ./chunks/protection ./meta/internal/placement ./cmd/wakefs-csi/... \
  ./cmd/wakefs/internal/console/internal/... ./cmd/wakefs/internal/node/internal/activity ./triggers/run/internal/written \
  ./mount/posixtest ./cmd/wakefs/e2e/sdktest ./triggers/conformance/random ./triggers/examples/... \
  ./triggers/command/internal/sandboxinit ./triggers/dispatch/internal/sched ./triggers/wake/... ./cmd/wakefs/internal/wrap \
  ./fs/acl ./fs/node/admin ./meta/internal/pending ./mount/s3/internal/sign ./triggers/layout \
  ./chunks/ec ./cmd/wakefs/internal/source ./fs/client/internal/writelog ./fs/internal/... ./fs/accept ./fs/stall \
  $(addprefix ./cmd/wakefs/internal/node/internal/,datadir diagnosis grants metrics offsite/repo) ./fs/sysmem \
  ./fs/testkit ./meta/internal/datadir ./meta/internal/history ./mount/s3/accesskey \
  ./mount/s3/internal/checksum ./triggers/hosttest ./triggers/install ./triggers/script/calc \
  ./triggers/worker/engine $(addprefix ./triggers/,build/buildfile build/buildstore run/internal/fold \
  run/internal/tail dispatch/internal/retry internal/workspace) ./fs/funcapi/...

.PHONY: race-all
race-all: deps gcc programs build ## all packages with goroutines, and the simulation, under the race detector
	$(RACE_TEST) -p $(AT_ONCE) $(call all-but,$(E2E) $(NO_RACE))
	$(RACE_ENV) $(GO) test $(RACE) $(TEST_FLAGS) $(SIM)

.PHONY: seeds
seeds: deps build ## each seeded unit test with 20 new seeds (SEEDS=N; PACKAGES=./meta: only those)
	@set -o pipefail; $(GO) list $(PACKAGES) | grep -vxF "$$($(GO) list $(E2E))" | \
	  $(PLAIN_NODES) GO=$(GO) xargs -r -n 1 -P $(AT_ONCE) ./.ci/seeds $(SEED) $(or $(SEEDS),20)

.PHONY: stress
stress: deps build ## the tests with the build tag stress, one at a time; needs an idle machine
	$(PROGRAMS) $(TEST) -- -timeout 20m -p 1 -parallel 1 $(call tagged,stress)

.PHONY: test-machines
test-machines: ## make test as root, as an ordinary user, and without /dev/fuse; needs root
	@./.ci/deps fuse3
	@failed=; \
	  $(MAKE) --no-print-directory test || failed+=', as root'; \
	  ./.ci/as-ordinary-user make test || failed+=', as an ordinary user'; \
	  ./.ci/with-fuse none make test || failed+=', without /dev/fuse'; \
	  [ -z "$$failed" ] || { echo "make test failed$${failed#,}"; exit 1; }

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
	@set -e; for p in $$($(GO) list $(ALL)); do \
	  for f in $$($(GO) test -list '^Fuzz' $$p | grep ^Fuzz || true); do \
	    echo "$$p $$f"; $(GO) test -run '^$$' -fuzz "^$$f$$" -fuzztime 20s $$p; done; done

KERNEL_TESTS := ^Test(Keeper(Journey|OfRemoteMount|FileArrivesOnce|LostLock|Timeout)|LockRenews|OldKernel)
IMAGE_TESTS := ^Test(Image(Journey|OfAnotherUser)|Container(Cases|WithoutScratch))$$

.PHONY: kernels
kernels: ## the programs' sandbox, images, the keeper, the page cache and the POSIX suite on two kernels of Debian 12, in qemu (45 minutes)
	@./.ci/deps $(if $(findstring arm64,$(KERNELS_FLAGS)),qemu-system-arm,qemu-system-x86) python3 e2fsprogs
	@mkdir -p bin/kernels/empty
	$(GO) build -o bin/wakefs-kernels ./mount/kernels
	$(if $(findstring --package,$(KERNELS_FLAGS)),,./bin/wakefs-kernels --package ./triggers/command $(KERNELS_FLAGS))
	$(if $(findstring --package,$(KERNELS_FLAGS)),,./bin/wakefs-kernels --package ./mount/device $(KERNELS_FLAGS))
	$(if $(findstring --package,$(KERNELS_FLAGS)),,./bin/wakefs-kernels --package $(E2E) --run '$(KERNEL_TESTS)' --programs $(KERNELS_FLAGS))
	$(if $(findstring --package,$(KERNELS_FLAGS)),,./bin/wakefs-kernels --package $(E2E) --run '$(IMAGE_TESTS)' --programs --disk bin/kernels/empty $(KERNELS_FLAGS))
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

.PHONY: limits
limits: deps build ## each size limit of Reference at its value and just beyond, with --memory 128MiB
	$(PLAIN_NODES) $(GO) test -v -timeout 90m -parallel 1 $(call tagged,limits)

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
	  -tags=pebblegozstd,sim,wide -count=1 -run '^TestWideCluster$$' ./cmd/wakefs/internal/node

.PHONY: schedules
schedules: ## the simulation of test-sim with 2,000 seeds (WAKEFS_SCHEDULES), from WAKEFS_SEED on
	WAKEFS_SCHEDULES=$${WAKEFS_SCHEDULES:-2000} $(GO) test -timeout 12h $(SIM)

.PHONY: growth
growth: ## the patterns of the manual with 1,000 units of work (WAKEFS_GROWTH) and with ten times as many
	WAKEFS_GROWTH=$${WAKEFS_GROWTH:-1000} WAKEFS_SIMULATION_TIMEOUT=1h \
	  $(GO) test -timeout 1h $(SIM) -v -run '^TestGrowth$$'

.PHONY: jobs
jobs: ## passes, steps, units and chains amid saves, renames, undos and failovers, in virtual time: 1,000 seeds (WAKEFS_SEEDS), from WAKEFS_SEED on
	WAKEFS_SEEDS=$${WAKEFS_SEEDS:-1000} $(GO) test -timeout 2h $(SIM) -run '^TestJobs$$'

.PHONY: ledger
ledger: ## only the ledger of jobs, amid renames, links, overwrites and failovers: 1,000 seeds (WAKEFS_SEEDS), from WAKEFS_SEED on
	WAKEFS_SEEDS=$${WAKEFS_SEEDS:-1000} $(GO) test -timeout 2h $(SIM) -run '^TestJobsLedger$$'

.PHONY: appends
appends: ## calls that append to one file while leaders are isolated, in virtual time: 200 seeds (WAKEFS_SEEDS), from WAKEFS_SEED on
	WAKEFS_SEEDS=$${WAKEFS_SEEDS:-200} $(GO) test -timeout 2h $(SIM) -run '^TestAppendsThroughFailovers$$'

.PHONY: pipelines
pipelines: ## deliveries that pass through several functions, amid bad parts and failovers, in virtual time: 1,000 seeds (WAKEFS_SEEDS), from WAKEFS_SEED on
	WAKEFS_SEEDS=$${WAKEFS_SEEDS:-1000} $(GO) test -timeout 2h $(SIM) -run '^TestPipelines$$'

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
upgrade: deps build ## upgrade three nodes under load from the previous release, and refuse the one before; both from git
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

# Has the built images. Other users must be able to reach it, which a checkout may not allow.
IMAGES ?= /var/cache/wakefs-images

.PHONY: images
images: deps build ## commands in 14 container images, compared with podman; needs root and micromamba
	@./.ci/deps containers fuse3
	./.ci/build-images $(IMAGES)
	$(PLAIN_NODES) WAKEFS_IMAGES=$(abspath $(IMAGES)) ./.ci/with-fuse 666 $(GO) test -v -timeout 1h $(call tagged,images)

.PHONY: soak
soak: deps build ## one node, 300 rounds of kills, lost or corrupt disks, lost or stale metadata
	$(PLAIN_NODES) $(GO) test -v -timeout 5h $(call tagged,soak)

# Only root can build an image, and give podman its namespaces.
BENCH_IMAGE = $(if $(filter 0,$(shell id -u)),$(abspath $(IMAGES))/ffmpeg.tar)

.PHONY: bench
bench: deps build ## compare a node with the local disk (an hour; BENCH_FLAGS=--quick takes minutes)
	@./.ci/deps iproute2 strace rsync inotify-tools sqlite3 python3-numpy
	$(if $(BENCH_IMAGE),./.ci/deps containers ffmpeg && ./.ci/build-images $(IMAGES) ffmpeg)
	$(GO) build -o bin/wakefs-bench ./bench
	./bin/wakefs-bench --wakefs bin/wakefs --image '$(BENCH_IMAGE)' $(BENCH_FLAGS)

.PHONY: screenshots
screenshots: deps build bin/axe.min.js ## save each page of the console in bin/screenshots, and the manual's pictures
	@./.ci/deps chromium fonts-dejavu-core ffmpeg nginx-light openssl curl acl
	$(PLAIN_NODES) $(GO) test -timeout 20m $(call tagged,screenshots)
