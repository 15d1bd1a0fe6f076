# Start with `make build`, `make demo` or `make test`.
GO       ?= go
BIN      := bin
DIST     := dist
VERSION  :=
STAMP     = $(if $(VERSION),-ldflags '-X main.version=$(VERSION)')
CONNECTORS := file

.PHONY: build demo test test-all apidiff lint nocgo generate soak bench licenses clean

build: build-core
	$(STATIC) $(GO) build -o $(BIN)/nervix-connectors ./cmd/nervix-connectors

# Everything but the network connectors.
.PHONY: build-core
build-core:
	$(GO) build $(STAMP) -o $(BIN)/nervixd ./cmd/nervixd
	$(STATIC) $(GO) build $(STAMP) -o $(BIN)/nervix ./cmd/nervix
	@mkdir -p $(BIN)/connectors
	@for kind in $(CONNECTORS); do \
	  $(STATIC) $(GO) build -o $(BIN)/connectors/$$kind ./connectors/$$kind && \
	  $(BIN)/connectors/$$kind --descriptor > $(BIN)/connectors/$$kind.json || exit 1; \
	done

# The example pipelines on real data; writes below bin/ and demo-out/ only.
demo: build-core
	@./examples/weather/replay.sh
	@echo
	@./examples/weather/kill.sh
	@echo
	@./examples/weather/demo.sh

# Three nodes on this machine, until Ctrl-C. Their data is kept between runs.
.PHONY: cluster
cluster: build
	$(BIN)/nervixd serve --data demo-out/cluster --nodes 3 $(CLUSTER_FLAGS)

# Failover demo: runs the weather pipeline on three nodes and kills its owner.
.PHONY: demo-cluster
demo-cluster: build
	@./examples/weather/cluster.sh

# Property tests use a fixed seed, so a commit always gives the same result; `make soak` varies it.
RAPID_SEED ?= 1
# Many tests wait for processes and timers, so run more packages at once than there are cores.
TEST_JOBS ?= $(shell expr $$(nproc) + 2)
# Each target records the output and time of its tests in bin/test-times as they run; see `make slowest`.
GOTESTSUM = $(GO) tool -modfile=tools/go.mod gotestsum
TEST = RAPID_SEED=$(RAPID_SEED) NERVIX_PROGRAMS="$(abspath $(BIN))" $(GOTESTSUM) --format standard-quiet \
       --hide-summary skipped --jsonfile $(BIN)/test-times/$@.json -- -vet=off -count=1 -p $(TEST_JOBS)
# The longest packages start first, so that they do not run alone at the end.
LONG_TESTS = ./test/state/week ./test/state/lifecycle
PROGRAM_TESTS = $(LONG_TESTS) $(filter-out $(LONG_TESTS),$(sort $(patsubst %/,%,$(dir $(wildcard ./test/*/*/*_test.go)))))

# The quick suite: every package, without the tests that skip under -short. It needs Go and gcc.
PACKAGES ?= ./...
test: build
	$(TEST) -short -timeout 15m $(PACKAGES)

# Every test. Code that runs inside a test binary gets the race detector, and a tag that overwrites released
# buffers to expose use after release. The tests below test/ drive separate programs, and mostly wait for them,
# so they run beside the others.
test-all: build lake capi previous
	tools/servers.sh install
	NERVIX_SERVERS=required $(MAKE) -k -j2 -Otarget test-programs test-race test-sequential

# These packages compute without goroutines, and the race detector makes their tests ten times slower.
SEQUENTIAL = \
  $(addprefix ./host/, aggregate/... arrowipc clock clock/timekeeper/authority cluster/placement cluster/schedule/... \
    cluster/seeds codec/... control/planner/... engine/lifecycle nspl/... observe/describe observe/inspect/picture registry/... \
    storage/expiry storage/keyed/... wire/...) \
  $(addprefix ./host/, expr expr/builtin expr/calendar expr/loop expr/scan model/... sql) \
  $(addprefix ./host/flow/, branch exactlyonce origin relay/remote/channel) \
  $(addprefix ./host/kernel/, archive backoff decimal fault ident lineage secret sorted types vtime) \
  $(addprefix ./host/operator/, correlator joiner ranker reorderer resulttable wasmproc/outputs window) \
  $(addprefix ./internal/, casefile check/... desired refgen scaffold simd soak) \
  $(addprefix ./connectors/file/fileconn/, pack unpack) \
  ./bench/formats ./client/report ./plugins/descriptor/... ./plugins/fileroot ./plugins/textstream ./wasm/protocol/...
# `go test` would also compile the packages without tests, and all that they import.
RACE_TESTS = $$($(GO) list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./... | \
  grep -v /nervix/test/ | grep -vxF "$$($(GO) list $(SEQUENTIAL))")

# A package of library tests keeps a core busy, and one of program tests up to half a core. The compiler and the
# linker run under nice, so that they do not delay tests that have timeouts, and collect garbage rarely.
TOOLEXEC = -toolexec 'nice env GOGC=800 GOMEMLIMIT=2GiB'
.PHONY: test-race test-programs test-sequential
test-race test-sequential: TEST_JOBS = $(shell nproc)
test-programs: TEST_JOBS = $(shell expr $$(nproc) + 1)
test-race:
	GORACE="atexit_sleep_ms=0 $$GORACE" $(TEST) $(TOOLEXEC) -race -tags poison -timeout 30m \
	  -exec '"$(CURDIR)/tools/race-exec.sh"' -parallel $(TEST_JOBS) $(RACE_TESTS)
test-sequential:
	$(TEST) $(TOOLEXEC) -tags poison -timeout 30m $(SEQUENTIAL)
	$(GO) test -C $(LAKE) -vet=off -count=1 ./convert ./iceberg ./parquet
test-programs: previous
	$(WITH_PREVIOUS) $(TEST) -timeout 30m $(PROGRAM_TESTS)

SLOWER ?= 10s
.PHONY: slowest
slowest:
	@cat $(BIN)/test-times/*.json | $(GOTESTSUM) tool slowest --threshold $(SLOWER)

# The previous release, from which a rolling upgrade must work. Its programs are built once, from the Git history.
# A shallow clone or a source archive lacks it, and skips those tests.
PREVIOUS_COMMIT := 5ac23bf
PREVIOUS = $(BIN)/release-$(PREVIOUS_COMMIT)
HAS_PREVIOUS := $(shell git rev-parse -q --verify '$(PREVIOUS_COMMIT)^{commit}' 2>/dev/null)
WITH_PREVIOUS = $(if $(HAS_PREVIOUS),NERVIX_PREVIOUS="$(abspath $(PREVIOUS))")
.PHONY: previous upgrade-test
previous: $(if $(HAS_PREVIOUS),$(PREVIOUS)/ready)
	$(if $(HAS_PREVIOUS),,@echo "commit $(PREVIOUS_COMMIT) is not in this clone: the rolling upgrade is not tested")
$(PREVIOUS)/ready:
	src=$$(mktemp -d) && trap 'rm -rf "$$src"' EXIT && \
	  git archive -o "$$src/tree.tar" $(PREVIOUS_COMMIT) && tar -C "$$src" -xf "$$src/tree.tar" && \
	  $(MAKE) -C "$$src" build BIN="$(abspath $(PREVIOUS))" VERSION=
	@touch $@
upgrade-test: build previous
	$(WITH_PREVIOUS) $(TEST) -run RollingUpgrade ./test/cluster/upgrade ./test/cluster/takeover ./test/state/outages

# Fails if a public Go package changed incompatibly since the last release.
apidiff:
	GO=$(GO) tools/api/check.sh

# The guest SDKs are separate modules. This needs cargo; wasm/guest/check.sh also rebuilds their guests.
.PHONY: kit-test
kit-test:
	cd wasm/guest/go && GOWORK=off $(GO) vet ./... && GOWORK=off $(GO) test ./...
	cd wasm/guest/rust && CARGO_TARGET_DIR=$(abspath $(BIN))/cargo cargo test --quiet --offline

# Lints shell scripts, and lints and type-checks Python, except the listed ones, which predate this check.
SCRIPTS = $(filter-out $(file < tools/unlinted-scripts.txt),$(shell git ls-files '*.sh' '*.py' ':!capi/python'))
.PHONY: lint-scripts
lint-scripts:
	shellcheck $(filter %.sh,$(SCRIPTS))
	pyflakes3 $(filter %.py,$(SCRIPTS))
	mypy --ignore-missing-imports --disable-error-code import --cache-dir $(BIN)/mypy $(filter %.py,$(SCRIPTS))

lint:
	$(GO) vet -tags capi ./...
	$(GO) tool -modfile=tools/go.mod staticcheck -tags capi ./...
	$(GO) vet -C plugins/onnx .
	$(GO) vet -C $(LAKE) ./...
	$(GO) vet -C $(LAKE_COMMAND) .

# Only the WASM engine backends and capi may use cgo. Other packages must have no cgo files, and with cgo off
# they must import nothing that needs it. Listing them shows both, without compiling everything again.
nocgo:
	@pure=$$($(GO) list -f '{{if or .GoFiles .CgoFiles}}{{.ImportPath}}{{end}}' ./... | \
	  grep -v -e /wasm/engine/shim -e /wasm/engine/reference -e /bench/wasm -e /bench/checkpoints \
	    -e /cmd/nervixd -e /internal/daemon -e /internal/local -e /internal/casetest -e /internal/oneshot -e /capi) && \
	CGO_ENABLED=0 $(GO) list -deps $$pure >/dev/null && \
	! $(GO) list -deps -f '{{if and .CgoFiles .Module}}{{if .Module.Main}}{{.ImportPath}} uses cgo{{end}}{{end}}' $$pure | grep .

# Regenerates everything that is generated; CI fails if that changes a file.
generate:
	./host/wire/generate.sh
	./host/wire/generate.sh wasm/protocol/fbs wasm/protocol/gen
	./plugins/proto/v1/generate.sh
	$(MAKE) manual

# The generated parts of the manual.
.PHONY: manual
manual: build
	$(GO) run ./internal/refgen $(BIN) docs/reference
	$(BIN)/nervix graph examples/weather/weather.nspl > docs/weather.svg
	$(BIN)/nervix functions --markdown > docs/reference/functions.md

# Fuzzing, long tests with a new seed, and the tests of programs against a server with the race detector.
# It stops after SOAK, and the next run continues. For the flags, run bin/soak-runner -help.
SOAK ?= 30m
soak: build lake capi previous onnx onnx-models
	tools/servers.sh install
	rm -rf $(BIN)/race && mkdir $(BIN)/race
	cp -r $(BIN)/nervix $(BIN)/nervix-connector* $(BIN)/connectors $(BIN)/race
	ln -s ../capi ../onnx $(BIN)/race
	$(GO) build -race $(STAMP) -o $(BIN)/race/nervixd ./cmd/nervixd
	$(GO) build -o $(BIN)/soak-runner ./internal/soak/runner
	$(WITH_PREVIOUS) NERVIX_SERVERS=required NERVIX_ONNX=required \
	  $(BIN)/soak-runner -bin $(BIN) -budget $(SOAK) $(SOAK_FLAGS)

# The benchmarks in docs/reference/benchmarks.md. bench/peers downloads Benthos. The last ones need
# CMake, npm and Chromium.
bench: build bench-out/python/ready bench-lake bench-jobs bench-nexmark
	$(GO) test ./bench/relayhop -run '^$$' -bench . -benchtime 300000x -count 5 -cpu 2
	$(GO) run ./bench/keys -nervixd $(BIN)/nervixd $(KEYS_FLAGS)
	$(GO) run ./bench/checkpoints
	$(GO) test ./test/cluster/commands -run '^$$' -bench Commands -benchtime 20000x -count 3
	$(GO) test ./test/cluster/commands -run '^$$' -bench LeaderKilled -benchtime 60x
	$(GO) test ./test/cluster/commands -run '^$$' -bench Join -benchtime 7x
	$(GO) test ./test/cluster/takeover -run '^$$' -bench 'Pause|Lapse|Idle' -benchtime 20x
	$(GO) test ./test/cluster/takeover -run '^$$' -bench Lease -benchtime 300x
	$(GO) test ./test/cluster/takeover -run '^$$' -bench Failover -benchtime 3x
	$(GO) test ./test/cluster/takeover -run '^$$' -bench ScaleOut -benchtime 3x
	$(GO) test ./test/cluster/takeover -run '^$$' -bench Relocate -benchtime 20x
	$(GO) test ./host/flow/relay/remote -run '^$$' -bench Hop -count 5
	$(GO) test ./host/cluster/schedule -run '^$$' -bench Scale -benchtime 1x
	$(GO) test ./test/state/alter -run '^$$' -bench EntityPause -benchtime 300x
	$(GO) test ./test/state/backups -run '^$$' -bench Pause -benchtime 7x
	$(GO) test ./test/state/backups -run '^$$' -bench Gibibyte -benchtime 1x
	$(GO) test ./test/clients/api -run '^$$' -bench 'Suggest|Graph'
	$(GO) test ./test/clients/api -run '^$$' -bench Viewers -benchtime 30x
	$(GO) test ./test/extensions/functions -run '^$$' -bench Functions
	$(GO) test ./host/cluster/link -run '^$$' -bench Bulk -count 5
	$(GO) test ./bench/definitions -run '^$$' -bench . -benchtime 1x
	$(GO) test ./bench/formats -run '^$$' -bench . -cpu 1 -benchtime 30x -count 3
	$(GO) test ./host/codec/jaqcodec -run '^$$' -bench Formats -count 3
	$(GO) run ./bench/httpingest -nervixd $(BIN)/nervixd
	tools/servers.sh install
	$(GO) test ./test/connectors/kafka -run '^$$' -bench 'KafkaToKafka/rows=1000000$$' -benchtime 5x
	$(GO) test ./test/connectors/postgres -run '^$$' -bench . -benchtime 1x -timeout 1h
	$(GO) test ./test/connectors/commits -run '^$$' -bench . -benchtime 1x -count 3
	$(GO) test ./test/connectors/s3 -run '^$$' -bench . -benchtime 1x
	$(GO) test ./test/connectors/brokers -run '^$$' -bench . -benchtime 1x
	$(NDJSON) -csv -parts way -lines 2000000
	cd bench/peers && $(GO) build -o ../../bench-out/peers .
	$(NDJSON) -peers bench-out/peers
	$(MAKE) bench-onnx bench-capi bench-console

# Only the file-to-file benchmark, without Benthos. For example: make bench-ndjson NDJSON_FLAGS='-contenders run,duckdb -parts way'
NDJSON = $(GO) run ./bench/ndjson -nervixd $(BIN)/nervixd -python bench-out/python/bin/python $(NDJSON_FLAGS)
.PHONY: bench-ndjson
bench-ndjson: build bench-out/python/ready
	$(NDJSON)

# DuckDB and Polars, the baselines, in a Python virtual environment.
bench-out/python/ready: bench/ndjson/requirements.txt
	python3 -m venv bench-out/python
	bench-out/python/bin/pip install --quiet -r $<
	@touch $@

# Release archives. Set the version with VERSION=0.4.0.
.PHONY: dist dist-programs release packaging-test
dist: dist-programs dist-capi dist-python
RELEASE = $(BIN)/release
dist-programs: release
	@packaging/archive.sh $(RELEASE) $(DIST)

# Stripped programs and their licences, for the archive and the image. All but nervixd are static.
# Other builds keep cgo on, so that dependencies compile only once.
release: STATIC = CGO_ENABLED=0
release: build lake
	install -Ds -t $(RELEASE)/bin $(addprefix $(BIN)/,nervixd nervix nervix-connectors nervix-connectors-lake)
	install -Ds -t $(RELEASE)/bin/connectors $(CONNECTORS:%=$(BIN)/connectors/%)
	@# A descriptor has the checksum of its program, which stripping has changed.
	for path in $(CONNECTORS:%=$(RELEASE)/bin/connectors/%); do $$path --descriptor > $$path.json || exit 1; done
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

# Stateful operators beside DuckDB and Flink: bench-nexmark, bench-jobs.
include bench/nexmark/nexmark.mk

# Iceberg and Parquet: lake, lake-test, bench-lake.
include connectors/lake/lake.mk

# Inferencers: onnx, onnx-models, onnx-test, bench-onnx.
include plugins/onnx/onnx.mk

licenses:
	@cd tools && $(GO) build -o ../$(BIN)/licenses ./licenses
	@$(BIN)/licenses ./cmd/... ./connectors/... ./capi
	@cd $(LAKE_COMMAND) && $(abspath $(BIN))/licenses .

clean:
	rm -rf $(BIN) dist demo-out bench-out
