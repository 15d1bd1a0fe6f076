# The comparisons with DuckDB and Flink; see docs/reference/operations/nexmark.md. FLINK=1 adds Flink, which needs
# Java 25 and Maven. For example: make bench-nexmark FLINK=1 NEXMARK_FLAGS='--only q8,q11'
WITH_FLINK = $(if $(FLINK),bench-out/flink/ready)
COMPARE    = --nervixd $(BIN)/nervixd $(if $(FLINK),--flink bench-out/flink)

.PHONY: bench-nexmark bench-jobs
bench-nexmark: build-core bench-out/python/ready $(WITH_FLINK)
	bench-out/python/bin/python bench/nexmark/nexmark.py $(COMPARE) $(NEXMARK_FLAGS)

bench-jobs: build-core lake bench-out/python/ready $(WITH_FLINK)
	bench-out/python/bin/python bench/jobs/measure.py $(COMPARE) $(JOBS_FLAGS)
	python3 bench/jobs/latency.py $(BIN)/nervixd

bench-out/flink/ready: bench/flink/pom.xml bench/flink/Jobs.java
	rm -rf $(@D)
	mvn -q -B -f $< org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies \
	  -DoutputDirectory=$(abspath $(@D))/lib
	javac -proc:none -Xlint:all,-path,-classfile -Werror -cp '$(@D)/lib/*' -d $(@D) bench/flink/Jobs.java
	@touch $@

# The same work beside the previous release. For example: make bench-regressions REGRESSION_FLAGS='--only q4 join'
.PHONY: bench-regressions
bench-regressions: build lake previous bench-out/python/ready
	bench-out/python/bin/python bench/jobs/regressions.py $(PREVIOUS)/nervixd $(BIN)/nervixd $(REGRESSION_FLAGS)
