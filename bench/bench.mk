# The benchmarks in docs/reference/operations/benchmarks.md. bench/peers downloads Benthos. The last ones need
# CMake, npm and Chromium.
bench: build bench-out/python/ready bench-lake bench-mirrors bench-mongodb bench-jobs bench-nexmark bench-tpch ## run the benchmarks of the manual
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
	$(GO) test ./test/state/incremental -run '^$$' -bench . -benchtime 1x -timeout 1h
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
	$(GO) test ./test/connectors/postgres -run '^$$' -bench 'Insert|Backlog|Capture|Snapshot' -benchtime 1x -timeout 1h
	$(GO) test ./test/connectors/commits -run '^$$' -bench . -benchtime 1x -count 3
	$(MAKE) bench-freshness
	$(MAKE) bench-postgres
	$(MAKE) bench-incremental
	$(MAKE) bench-throughput THROUGHPUT_FLAGS=-tenfold
	$(MAKE) bench-points
	$(MAKE) bench-grants
	$(MAKE) bench-retention
	$(MAKE) bench-rebuild
	$(MAKE) bench-outages
	$(MAKE) bench-isolation
	$(MAKE) bench-memory
	$(GO) test ./test/sql/stacked -run '^$$' -bench . -benchtime 1x
	$(GO) test ./test/connectors/s3 -run '^$$' -bench . -benchtime 1x
	$(GO) test ./test/connectors/brokers -run '^$$' -bench . -benchtime 1x
	$(NDJSON) -csv -parts way -lines 2000000
	cd bench/peers && $(GO) build -o ../../bench-out/peers .
	$(NDJSON) -peers bench-out/peers
	$(MAKE) bench-onnx bench-functions bench-capi bench-console

.PHONY: bench-functions
bench-functions: build
	bench/guests/functions.sh $(BIN) 500000 1000
	bench/guests/functions.sh $(BIN) 100000 100000 --max-guests 100000

# Database mirrors, each beside its baseline.
MIRROR_BENCH = NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test -vet=off -run '^$$' -benchtime 1x -timeout 1h
.PHONY: bench-mirrors
bench-mirrors: build lake
	tools/servers.sh install
	$(MIRROR_BENCH) -bench Mirror ./test/connectors/postgres
	$(MIRROR_BENCH) -bench ToClickHouse ./test/connectors/mysql
	$(MIRROR_BENCH) -bench Snapshot ./test/connectors/clickhouse
	$(MIRROR_BENCH) -bench 'Upserts|ScanAfterCommits' ./test/connectors/lake

# The delay from a record to the sink of its view, beside that of the previous release.
.PHONY: bench-freshness
bench-freshness: build previous
	$(WITH_PREVIOUS) NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test ./bench/freshness -run '^$$' -bench . -benchtime 10x

# The PostgreSQL endpoint beside PostgreSQL. For example: make bench-postgres PGBENCH_FLAGS='-scales 1 -bench /upsert'
.PHONY: bench-postgres
bench-postgres: build
	NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test ./bench/pgbench -run '^$$' -bench . -benchtime 10x -timeout 1h $(PGBENCH_FLAGS)

# The cost of writes and views, beside PostgreSQL and DuckDB. For example:
# make bench-incremental INCREMENTAL_FLAGS='-rows 100000 -nodes 3 -sink -baseline /opt/nervix/nervixd'
.PHONY: bench-incremental
bench-incremental: build
	tools/servers.sh install
	NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test ./bench/incremental -run '^$$' -bench 'Tables|ManyViews' -benchtime 1x -timeout 2h $(INCREMENTAL_FLAGS)

# Queries, loads of views and updates under joins, beside PostgreSQL. For example:
# make bench-throughput THROUGHPUT_ROWS=200000 THROUGHPUT_FLAGS='-only "groups|load-.*" -tenfold'
THROUGHPUT_ROWS ?= 2000000
.PHONY: bench-throughput
bench-throughput: build
	NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test -vet=off ./bench/incremental -run '^$$' -bench Throughput -benchtime 1x \
		-timeout 4h -rows $(THROUGHPUT_ROWS) $(THROUGHPUT_FLAGS)

# The cost of taking, reading and keeping restore points. For example: make bench-points POINTS_ROWS=1000000
POINTS_ROWS ?= 10000000
POINTS_BENCH = NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test -vet=off -run '^$$' -benchtime 1x -timeout 2h
.PHONY: bench-points
bench-points: build
	$(POINTS_BENCH) ./bench/points -bench Points -rows $(POINTS_ROWS) $(POINTS_FLAGS)
	$(POINTS_BENCH) ./bench/points -bench Commits -rows $(POINTS_ROWS) -nodes 3 $(POINTS_FLAGS)
	$(POINTS_BENCH) ./bench/incremental -bench Tables -rows $(POINTS_ROWS) -points 30 -peers=false

# Point reads and upserts with 1,000 roles and 10,000 grants. For example: make bench-grants GRANTS_FLAGS='-baseline /opt/nervixd'
.PHONY: bench-grants
bench-grants: build
	NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test -vet=off ./bench/grants -run '^$$' -bench . -benchtime 1x -timeout 1h $(GRANTS_FLAGS)

# Memory and disk of a table with a retention. For example: make bench-retention RETENTION_FLAGS='-period 30s -rate 5000'
.PHONY: bench-retention
bench-retention: build
	NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test ./bench/retention -run '^$$' -bench . -benchtime 1x -timeout 2h $(RETENTION_FLAGS)

# Changes of a large view. For example: make bench-rebuild REBUILD_FLAGS='-rows 1000000 -rate 1000'
REBUILD_FLAGS ?= -rows 10000000
.PHONY: bench-rebuild
bench-rebuild: build
	NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test ./bench/rebuild -run '^$$' -bench . -benchtime 1x -timeout 1h $(REBUILD_FLAGS)

# Changes beside a healthy, dead, hanging and slow sink. For example: make bench-outages OUTAGES='nodes=1/(healthy|dead)'
.PHONY: bench-outages
bench-outages: build
	NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test ./test/connectors/postgres -run '^$$' \
		-bench 'ChangesDuringOutage/$(OUTAGES)' -benchtime 3x -timeout 1h

# An application beside runaway views, faults and bulk work. For example:
# make bench-isolation ISOLATION_FLAGS='-rows 1000000 -duration 10s -bench /nodes=1'
.PHONY: bench-isolation
bench-isolation: build
	NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test ./bench/isolation -run '^$$' -bench . -benchtime 1x -timeout 2h $(ISOLATION_FLAGS)

# Large and concurrent statements on a node of 1 GiB. For example: make bench-memory MEMORY_FLAGS='-bench /join -clients 1'
.PHONY: bench-memory
bench-memory: build-core
	NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test ./bench/statements -run '^$$' -bench . -benchtime 1x -timeout 1h $(MEMORY_FLAGS)

# Only the file-to-file benchmark, without Benthos. For example: make bench-ndjson NDJSON_FLAGS='-contenders run,duckdb -parts way'
NDJSON = $(GO) run ./bench/ndjson -nervixd $(BIN)/nervixd -python bench-out/python/bin/python $(NDJSON_FLAGS)
.PHONY: bench-ndjson
bench-ndjson: build bench-out/python/ready
	$(NDJSON)

# TPC-H and other queries from Parquet, computed once and kept as views. For example:
# make bench-tpch TPCH_SCALE=0.1 TPCH_FLAGS='--only q1 q3'
TPCH_SCALE = 1
.PHONY: bench-tpch
bench-tpch: build-core lake bench-out/python/ready bench-out/tpch/$(TPCH_SCALE)/q22.sql
	bench-out/python/bin/python bench/tpch/tpch.py --nervixd $(BIN)/nervixd bench-out/tpch/$(TPCH_SCALE) $(TPCH_FLAGS)

bench-out/tpch/%/q22.sql:
	tools/servers.sh install
	"$$(tools/servers.sh check tpc)" bench/tpch/tpch_data.py $* $(@D)

# DuckDB and Polars, the baselines, in a Python virtual environment.
bench-out/python/ready: bench/ndjson/requirements.txt
	python3 -m venv bench-out/python
	bench-out/python/bin/pip install --quiet -r $<
	@touch $@
