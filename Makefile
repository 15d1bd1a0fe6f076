# Start with `make help`, which lists the targets that have a ## comment.
GO       ?= go
BIN      := bin
DIST     := dist
VERSION  :=
STAMP     = $(if $(VERSION),-ldflags '-X main.version=$(VERSION)')
BUILD     = GO=$(GO) tools/go-build.sh
CONNECTORS := file

.PHONY: build demo test test-all apidiff lint nocgo generate soak bench licenses clean

# With the default GOGC, the compiler spends a quarter of its time collecting garbage. Beside the long tests
# it runs under nice, so that their nodes keep their leases. Elsewhere nice would starve it on a busy machine.
# Neither setting changes the keys of Go's build cache, which plain go commands therefore share.
ifeq (,$(findstring -toolexec,$(GOFLAGS)))
USER_GOFLAGS := $(shell $(GO) env GOFLAGS)
export GOFLAGS = $(USER_GOFLAGS) '-toolexec=$(NICE) env GOGC=800 GOMEMLIMIT=2GiB'
test-all soak: NICE = nice
endif

build: build-core ## build the server, the client and the connectors into bin/
	@$(STATIC) $(BUILD) -o $(BIN)/nervix-connectors ./cmd/nervix-connectors

.PHONY: help
help:
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

# Everything but the network connectors.
.PHONY: build-core
build-core:
	@$(BUILD) $(STAMP) -o $(BIN)/nervixd ./cmd/nervixd
	@$(STATIC) $(BUILD) $(STAMP) -o $(BIN)/nervix ./cmd/nervix
	@mkdir -p $(BIN)/connectors
	@for kind in $(CONNECTORS); do \
	  $(STATIC) $(GO) build -o $(BIN)/connectors/$$kind ./connectors/$$kind && \
	  $(BIN)/connectors/$$kind --descriptor > $(BIN)/connectors/$$kind.json || exit 1; \
	done

# The example pipelines on real data; writes below bin/ and demo-out/ only.
demo: build-core ## replay weather data through a guest and a view, and survive a kill
	@./examples/weather/heat.sh

.PHONY: demo-nspl
demo-nspl: build-core ## run NSPL pipelines on the same data
	@./examples/weather/replay.sh
	@echo
	@./examples/weather/kill.sh
	@echo
	@./examples/weather/demo.sh

# Three nodes on this machine, until Ctrl-C. Their data is kept between runs.
.PHONY: cluster
cluster: build ## start three nodes on this machine
	$(BIN)/nervixd serve --data demo-out/cluster --nodes 3 $(CLUSTER_FLAGS)

# Failover demo: runs the weather pipeline on three nodes and kills its owner.
.PHONY: demo-cluster
demo-cluster: build ## show a failover
	@./examples/weather/cluster.sh

# Property tests use a fixed seed, so a commit always gives the same result; `make soak` varies it.
RAPID_SEED ?= 1
# Many tests wait for processes and timers, so run more packages at once than there are cores. Many more
# would cost CPU time, because nodes and servers send heartbeats for as long as their test takes.
TEST_JOBS ?= $(shell expr $$(nproc) + 1)
# Each target records the output and time of its tests in bin/test-times as they run; see `make slowest`.
GOTESTSUM = $(GO) tool -modfile=tools/go.mod gotestsum
CACHED_TEST = RAPID_SEED=$(RAPID_SEED) NERVIX_PROGRAMS="$(abspath $(BIN))" $(GOTESTSUM) --format standard-quiet \
       --hide-summary skipped --jsonfile $(BIN)/test-times/$@.json -- -vet=off -p $(TEST_JOBS)
TEST = $(CACHED_TEST) -count=1
# The longest packages start first, so that they do not run alone at the end.
LONG_TESTS = ./test/sql/oracle ./test/state/week ./test/state/lifecycle
PROGRAM_TESTS = $(LONG_TESTS) $(filter-out $(LONG_TESTS),$(sort $(patsubst %/,%,$(dir $(wildcard ./test/*/*/*_test.go)))))

# The quick suite needs Go and gcc. It leaves out the tests that skip under -short, and SLOW_PACKAGES, whose
# test binaries take long to build or to run. Of the tests of programs it has only QUICK_PROGRAMS, which
# exercise most of those packages end to end.
QUICK_PROGRAMS = $(addprefix ./test/, clients/cli clients/pgwire docs/manual sql/command sql/reads sql/views)
SLOW_PACKAGES = \
  ./test/... ./bench/... ./cmd/... ./examples/... ./dragon ./wasm/engine/... ./wasm/verify \
  $(addprefix ./connectors/, broker clickhouse database/... http kafka/... mysql/... postgres/... s3/...) \
  $(addprefix ./host/, backup codec/jaqcodec control control/preflight control/remote edge/api edge/ingest \
    engine/wasmop observe/history observe/inspect storage/checkpoints storage/state) \
  $(addprefix ./host/cluster/, failoversim link/... members owners replica standby) \
  $(addprefix ./host/operator/, emitter inference ingestor invoker materialized stateful wasmproc) \
  $(addprefix ./internal/, cli/... daemon/... refgen scaffold soak/runner) \
  $(addprefix ./plugins/, conformance inproc supervise verify)
PACKAGES ?= $(QUICK_PROGRAMS) $$($(GO) list ./... | grep -vxF "$$($(GO) list $(SLOW_PACKAGES))")
test: build ## run the quick tests; PACKAGES=./host/sql selects some
	@$(MAKE) -k -j2 quick-programs quick-libraries

# Go reuses the result of a test whose code and files are unchanged.
.PHONY: quick-programs quick-libraries test-changed
quick-programs quick-libraries: TEST_JOBS = $(shell nproc)
quick-libraries:
	@packages=$$(GO=$(GO) tools/test-packages.sh libraries $(PACKAGES)) && \
	  if [ -n "$$packages" ]; then $(CACHED_TEST) -short -timeout 30m $$packages; fi

# Go cannot see what other processes read. So the tests that start programs run again unless they have
# passed with exactly the same tree.
PASSED = $(BIN)/quick-programs.passed
quick-programs:
	@packages=$$(GO=$(GO) tools/test-packages.sh programs $(PACKAGES)) && \
	  inputs="$$(tools/tree-digest.sh) $$($(GO) env GOVERSION) $(RAPID_SEED) $$packages" && \
	  if [ "$$inputs" = "$$(cat $(PASSED) 2>/dev/null)" ]; then \
	    echo "the tests of programs have passed with this tree; remove $(PASSED) to repeat them"; \
	  elif [ -n "$$packages" ]; then \
	    $(TEST) -short -timeout 30m $$packages && echo "$$inputs" >$(PASSED); \
	  fi

SINCE ?= HEAD
test-changed: ## test the packages edited since SINCE=HEAD, and those that import them
	@packages=$$(GO=$(GO) tools/test-packages.sh changed $(SINCE)) && \
	  if [ -n "$$packages" ]; then $(MAKE) test PACKAGES="$$packages"; \
	  else echo "no package has changed since $(SINCE)"; fi

# Every test. Code that runs inside a test binary gets the race detector, and a tag that overwrites released
# buffers to expose use after release. The tests below test/ drive separate programs, and mostly wait for them,
# so they run beside the others.
SUITES ?= test-programs mongodb-test test-race test-large test-sequential test-untagged
test-all: build lake capi ## run every test, with the race detector and real servers
	tools/servers.sh install
	NERVIX_SERVERS=required $(MAKE) -k -j2 -Otarget $(SUITES)

# These packages compute without goroutines, and the race detector makes their tests ten times slower.
SEQUENTIAL = \
  $(addprefix ./host/, aggregate/... arrowipc clock clock/timekeeper/authority cluster/placement cluster/schedule/... \
    cluster/seeds codec/... control/planner/... engine/lifecycle nspl/... observe/describe observe/inspect/picture registry/... \
    storage/expiry storage/keyed/... wire/...) \
  $(addprefix ./host/, expr expr/builtin expr/calendar expr/loop expr/nested expr/pgfunc expr/scan expr/sqlfunc expr/sqltime \
    model/... sql/...) \
  $(addprefix ./host/flow/, branch exactlyonce origin relay/remote/channel) \
  $(addprefix ./host/kernel/, archive backoff decimal fault ident lineage secret sorted types vtime) \
  $(addprefix ./host/operator/, aggregator correlator joiner ranker reorderer resulttable wasmproc/outputs window) \
  $(addprefix ./internal/, casefile check/... desired refgen scaffold simd soak) \
  $(addprefix ./connectors/file/fileconn/, pack unpack) \
  $(addprefix ./host/, clock/sim edge/postgres/copydata kernel/bounds kernel/loss kernel/temporal observe/inspect \
    query/pgcatalog query/pgtypes query/write) \
  $(addprefix ./host/operator/, expander expirer keyedtable letters pacer upstream) \
  $(addprefix ./connectors/, database/sinkrows mysql/binlog postgres/pgoutput) \
  $(addprefix ./internal/, envflags envtemplate filesums) ./capi/internal/settings ./host/control/users/scram \
  ./bench/formats ./client/report ./plugins/descriptor/... ./plugins/fileroot ./plugins/rowsum \
  ./plugins/textstream ./wasm/protocol/...
# These simulate whole clusters. Only the soak runs them with the race detector.
SIMULATIONS = ./host/cluster/failoversim ./internal/daemon/systemsim
# `go test` would also compile the packages without tests, and all that they import.
RACE_TESTS = $$($(GO) list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./... | \
  grep -v /nervix/test/ | grep -vxF "$$($(GO) list $(SEQUENTIAL) $(SIMULATIONS))")
# These tests are about the size of their input. The race detector makes them ten times slower, and the other
# tests of their packages cover the same goroutines. Only the soak runs them with it.
LARGE_TESTS = \
  ALargeRequestTakesFewEntriesAndIsRepeatable ConversionSurvivesCrashes IdleStatesDoNotPinPacks \
  LargeEntriesAreBoundInPortions LargeMergeSurvivesPowerLossAndCompaction ListIsOrderedMaskedAndBounded \
  LongFlushIsOfferedInPortions ObsoleteFilesAreNotDamage OverflowPassesAStalledConsumer OversizedChanges \
  PayloadLongerThanAPortionGoesAlone PowerLossWhileCreating ScrubFindsDamageInEveryKindOfFile SpilledQueriesMatch \
  Statuses ViewDelaysALargeCommitLonger WaitingRowsAreBounded WorkDoesNotGrowWithTheDomain
LARGE_PATTERN = Test($(shell echo $(LARGE_TESTS) | tr ' ' '|'))
LARGE_PACKAGES = $$($(GO) list -f '{{.Dir}}' $(RACE_TESTS) | while read -r dir; do \
  ! grep -qE '^func $(LARGE_PATTERN)\(' "$$dir"/*_test.go || $(GO) list "$$dir"; done)
RACE_SKIP = ^$(LARGE_PATTERN)$$

# A package of library tests keeps a core busy, and one of program tests up to half a core.
.PHONY: test-race test-large test-programs test-sequential test-untagged
test-race test-large test-sequential: TEST_JOBS = $(shell nproc)
# Property tests try a fifth of their cases with the race detector, and all of them in the soak.
test-race: export RAPID_CHECKS ?= 20
test-race:
	@$(RESET_TIMES)
	GORACE="atexit_sleep_ms=0 $$GORACE" $(TEST) -race -tags poison -timeout 30m -skip '$(RACE_SKIP)' \
	  -exec '$(RECORD_TIMES) "$(CURDIR)/tools/race-exec.sh"' -parallel $(TEST_JOBS) $(RACE_TESTS)
test-large:
	@$(RESET_TIMES)
	$(TEST) -tags poison -timeout 30m -exec '$(RECORD_TIMES)' -run '^$(LARGE_PATTERN)$$' $(LARGE_PACKAGES)
# AFTER_QUICK=1 leaves out the packages that `make test` runs in full.
SEQUENTIAL_TESTS = $(if $(AFTER_QUICK),$$($(GO) list $(SEQUENTIAL) | grep -vxF "$(QUICK_IN_FULL)"),$(SEQUENTIAL))
QUICK_IN_FULL = $$(GO=$(GO) tools/test-packages.sh unabridged $(PACKAGES) | tr ' ' '\n')
test-sequential:
	@$(RESET_TIMES)
	$(TEST) -tags poison -timeout 30m -exec '$(RECORD_TIMES)' $(SIMULATIONS) $(SEQUENTIAL_TESTS)
	$(GO) test -C $(LAKE) -vet=off -count=1 -exec '$(RECORD_TIMES)' ./convert ./iceberg ./parquet
test-programs: previous
	@$(RESET_TIMES)
	$(WITH_PREVIOUS) $(TEST) -timeout 30m -exec '$(RECORD_TIMES)' $(PROGRAM_TESTS)
# These packages have other code without the tag.
test-untagged:
	$(TEST) -short ./host/flow/recycler ./wasm/engine

# Each of those suites records the wall and CPU time of its packages.
PACKAGE_TIMES = $(abspath $(BIN))/test-times/$@.packages
RESET_TIMES = mkdir -p $(BIN)/test-times && rm -f "$(PACKAGE_TIMES)"
RECORD_TIMES = "$(CURDIR)/tools/times.sh" test "$(PACKAGE_TIMES)"

SLOWER ?= 10s
ROWS ?= 20
.PHONY: slowest
slowest: ## list the slowest tests and packages of the last runs
	@cat $(BIN)/test-times/*.json | $(GOTESTSUM) tool slowest --threshold $(SLOWER)
	@$(foreach file,$(wildcard $(BIN)/test-times/*.packages), \
	  tools/times.sh report "package of $(basename $(notdir $(file)))" $(ROWS) $(file);)

# The previous release, from which a rolling upgrade must work. Its programs are built once, from the Git history.
# A shallow clone or a source archive lacks it, and skips those tests.
PREVIOUS_COMMIT := 2679af98
PREVIOUS = $(BIN)/release-$(PREVIOUS_COMMIT)
HAS_PREVIOUS := $(shell git rev-parse -q --verify '$(PREVIOUS_COMMIT)^{commit}' 2>/dev/null)
WITH_PREVIOUS = $(if $(HAS_PREVIOUS),NERVIX_PREVIOUS="$(abspath $(PREVIOUS))")
# The soak also upgrades single nodes from releases 0.4 and 0.5, whose views have other forms of state.
RELEASE_04 = $(BIN)/release-5ac23bf
RELEASE_05 = $(BIN)/release-a8618814
.PHONY: previous upgrade-test
previous: $(if $(HAS_PREVIOUS),$(PREVIOUS)/ready)
	$(if $(HAS_PREVIOUS),,@echo "commit $(PREVIOUS_COMMIT) is not in this clone: the rolling upgrade is not tested")
$(BIN)/release-%/ready:
	src=$$(mktemp -d) && trap 'rm -rf "$$src"' EXIT && \
	  git archive -o "$$src/tree.tar" $* && tar -C "$$src" -xf "$$src/tree.tar" && \
	  $(MAKE) -C "$$src" build BIN="$(abspath $(@D))" VERSION=
	@touch $@
upgrade-test: build previous
	$(WITH_PREVIOUS) $(TEST) -run RollingUpgrade ./test/cluster/upgrade ./test/cluster/takeover ./test/state/outages

# Fails if a public Go package changed incompatibly since the last release.
apidiff:
	GO=$(GO) tools/api/check.sh

# These SDKs are separate modules. This needs cargo; wasm/guest/check.sh also rebuilds their guests.
.PHONY: kit-test
kit-test:
	$(GO) test -C $(GO_SDK) -vet=off ./...
	cd wasm/guest/go && GOWORK=off $(GO) vet ./... && GOWORK=off $(GO) test ./...
	cd wasm/guest/rust && CARGO_TARGET_DIR=$(abspath $(BIN))/cargo cargo test --quiet --offline

# Lints shell scripts, and lints and type-checks Python, except the listed ones, which predate this check.
SCRIPTS = $(filter-out $(file < tools/unlinted-scripts.txt),$(shell git ls-files '*.sh' '*.py' ':!capi/python' ':!plugins/python'))
.PHONY: lint-scripts
lint-scripts:
	shellcheck .ci/run $(filter %.sh,$(SCRIPTS))
	pyflakes3 $(filter %.py,$(SCRIPTS))
	mypy --ignore-missing-imports --disable-error-code import --cache-dir $(BIN)/mypy $(filter %.py,$(SCRIPTS))

.PHONY: lint-format
lint-format:
	@! gofmt -l $$(git ls-files '*.go' | grep -v /gen/) | grep .

lint: ## run vet and staticcheck
	$(GO) vet -tags capi ./...
	$(GO) tool -modfile=tools/go.mod staticcheck -tags capi ./...
	$(GO) vet -C plugins/onnx .
	$(GO) vet -C $(GO_SDK) ./...
	$(GO) vet -C $(LAKE) ./...
	$(GO) vet -C $(LAKE_COMMAND) .
	$(GO) vet -C $(MONGODB) .
	staticcheck=$$($(GO) tool -modfile=tools/go.mod -n staticcheck) && cd $(MONGODB) && $$staticcheck .

# Reports the known vulnerabilities that a released program or library can reach, including those of Go itself.
# It downloads Go's vulnerability database.
GOVULNCHECK = $(GO) run golang.org/x/vuln/cmd/govulncheck@v1.11.0
SHIPPED_MODULES = . $(LAKE) $(LAKE_COMMAND) $(MONGODB) $(GO_SDK) plugins/onnx wasm/guest/go
.PHONY: vulncheck
vulncheck: ## check the dependencies for known vulnerabilities
	status=0; for module in $(SHIPPED_MODULES); do \
	  $(GOVULNCHECK) -C $$module ./... || status=1; \
	done; exit $$status

# Only the WASM engine backends and capi may use cgo. Other packages must have no cgo files, and with cgo off
# they must import nothing that needs it. Listing them shows both, without compiling everything again.
nocgo:
	@pure=$$($(GO) list -f '{{if or .GoFiles .CgoFiles}}{{.ImportPath}}{{end}}' ./... | \
	  grep -v -e /wasm/engine/shim -e /wasm/engine/reference -e /bench/wasm -e /bench/checkpoints -e /test/kit/tallyguest \
	    -e /cmd/nervixd -e /internal/daemon -e /internal/local -e /internal/casetest -e /internal/oneshot -e /capi) && \
	CGO_ENABLED=0 $(GO) list -deps $$pure >/dev/null && \
	! $(GO) list -deps -f '{{if and .CgoFiles .Module}}{{if .Module.Main}}{{.ImportPath}} uses cgo{{end}}{{end}}' $$pure | grep .

# Regenerates everything that is generated; CI fails if that changes a file.
generate: ## regenerate protocol code and reference pages
	./host/wire/generate.sh
	./host/wire/generate.sh wasm/protocol/fbs wasm/protocol/gen
	./plugins/proto/v1/generate.sh
	$(MAKE) go-sdk manual

# The copies of the connector SDK in its own module.
GO_SDK := plugins/go
.PHONY: go-sdk
go-sdk:
	$(GO) run ./internal/sdkgen

# The generated parts of the manual.
.PHONY: manual
manual: build
	$(GO) run ./internal/refgen $(BIN) docs/reference
	$(BIN)/nervix graph examples/weather/weather.nspl > docs/weather.svg
	$(BIN)/nervix functions --markdown > docs/reference/nspl/functions.md

# Fuzzing, long tests with a new seed, and the tests of programs against a server with the race detector.
# The simulations come first. The rest stops after SOAK, and the next run continues.
# For the flags, run bin/soak-runner -help.
SOAK ?= 30m
soak: build lake dist-capi previous $(if $(HAS_PREVIOUS),$(RELEASE_04)/ready $(RELEASE_05)/ready) onnx onnx-models ## fuzz and run the long tests for SOAK=30m, and then the overload test and the trial
	tools/servers.sh install
	tools/servers.sh install-pgtools
	$(MAKE) test-race RACE_SKIP= RACE_TESTS="$(SIMULATIONS) $$(echo $(LARGE_PACKAGES))"
	rm -rf $(BIN)/race && mkdir $(BIN)/race
	cp -r $(BIN)/nervix $(BIN)/nervix-connector* $(BIN)/connectors $(BIN)/race
	ln -s ../capi ../onnx $(BIN)/race
	$(GO) build -race $(STAMP) -o $(BIN)/race/nervixd ./cmd/nervixd
	$(GO) build -o $(BIN)/soak-runner ./internal/soak/runner
	$(WITH_PREVIOUS) $(if $(HAS_PREVIOUS),NERVIX_RELEASE_04="$(abspath $(RELEASE_04))" NERVIX_RELEASE_05="$(abspath $(RELEASE_05))") \
	  NERVIX_SERVERS=required NERVIX_ONNX=required \
	  NERVIX_PREFIX="$(abspath $(BIN))/capi" NERVIX_ARCHIVE="$(CURDIR)/dist/$(CAPI_DIST).tar.gz" \
	  $(BIN)/soak-runner -bin $(BIN) -budget $(SOAK) $(SOAK_FLAGS)
	$(MAKE) overload
	$(MAKE) trial

# OVERLOAD=0 skips this test. OVERLOAD_FLAGS goes to it, for example OVERLOAD_FLAGS='-cores 2'.
OVERLOAD ?= 1h
.PHONY: overload
overload: build ## overload a node of 1 GiB under ulimit, and then in a cgroup, for OVERLOAD=1h each
	NERVIX_PROGRAMS="$(abspath $(BIN))" \
	  $(GO) test -vet=off -count=1 -v -timeout 0 ./test/guards/overload -duration $(OVERLOAD) $(OVERLOAD_FLAGS)

# TRIAL=0 skips the trial. TRIAL_FLAGS goes to the test, for example TRIAL_FLAGS='-rate 20'.
TRIAL ?= 2h
.PHONY: trial
trial: build capi previous ## run two teams on three nodes, with an upgrade, faults and mistakes, for TRIAL=2h
	tools/servers.sh install
	$(WITH_PREVIOUS) NERVIX_SERVERS=required NERVIX_PROGRAMS="$(abspath $(BIN))" NERVIX_PREFIX="$(abspath $(BIN))/capi" \
	  $(GO) test -vet=off -count=1 -v -timeout 0 ./test/cluster/trial -duration $(TRIAL) $(TRIAL_FLAGS)

# Release archives. Set the version with VERSION=0.6.0.
.PHONY: dist dist-programs release packaging-test
dist: dist-programs dist-capi dist-python ## build the release archives into dist/
RELEASE = $(BIN)/release
dist-programs: release
	@packaging/archive.sh $(RELEASE) $(DIST)

# Stripped programs and their licences, for the archive and the image. All but nervixd are static.
# Other builds keep cgo on, so that dependencies compile only once.
release: STATIC = CGO_ENABLED=0
release: INSTALLED = $(CONNECTORS) mongodb
release: build lake
	install -Ds -t $(RELEASE)/bin $(addprefix $(BIN)/,nervixd nervix nervix-connectors nervix-connectors-lake)
	install -Ds -t $(RELEASE)/bin/connectors $(INSTALLED:%=$(BIN)/connectors/%)
	@# A descriptor has the checksum of its program, which stripping has changed.
	for path in $(INSTALLED:%=$(RELEASE)/bin/connectors/%); do $$path --descriptor > $$path.json || exit 1; done
	GO=$(GO) packaging/copy-licenses.sh $(RELEASE)

# The image, the Kubernetes manifests and the Compose file. Each script lists the tools that it needs.
packaging-test: release
	packaging/test-manifests.sh
	packaging/test-image.sh $(RELEASE)

# The C library: capi, dist-capi, capi-test, capi-lint, bench-capi.
include capi/capi.mk

# The Python package: dist-python, python-test, python-lint.
include capi/python/python.mk

# The web console: demo-live, lint-console, screenshots.
include test/clients/console/console.mk

# The benchmarks of the manual: bench, bench-ndjson.
include bench/bench.mk

# Stateful operators beside DuckDB and Flink: bench-nexmark, bench-jobs.
include bench/nexmark/nexmark.mk

# Iceberg and Parquet: lake, lake-test, bench-lake.
include connectors/lake/lake.mk

# MongoDB: mongodb, mongodb-test, bench-mongodb.
include connectors/mongodb/mongodb.mk

# Inferencers: onnx, onnx-models, onnx-test, bench-onnx.
include plugins/onnx/onnx.mk

licenses: ## list the dependencies and their licenses
	@cd tools && $(GO) build -o ../$(BIN)/licenses ./licenses
	@$(BIN)/licenses ./cmd/... ./connectors/... ./capi
	@cd $(LAKE_COMMAND) && $(abspath $(BIN))/licenses .
	@cd $(MONGODB) && $(abspath $(BIN))/licenses .

clean: ## remove what the other targets have written
	rm -rf $(BIN) dist demo-out bench-out
