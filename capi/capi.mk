# SPDX-License-Identifier: Apache-2.0
# The targets of the C library; the Makefile includes this file.
CAPI_VERSION = $(shell sed -n 's/^.define NX_VERSION "\(.*\)"/\1/p' include/nervix/nervix.h)
CAPI_DIST    = libnervix-$(CAPI_VERSION)-linux-$(shell $(GO) env GOARCH)
CAPI_SOURCES = $(wildcard capi/*.c capi/python/*.c capi/objects.h capi/rows.h capi/decimal.h capi/guards.h capi/memcheck.h capi/ctest/*.[ch] capi/ctest/*.cpp examples/capi/*.c examples/capi/*.cpp bench/capi/*.c bench/capi/*.cpp)
CAPI_WARN    = -fsyntax-only -Wall -Wextra -Wshadow -Werror -Iinclude -isystem $(BIN)/_capi-lint
CAPI_ANALYZE = clang-22 -std=gnu23 --analyze --analyzer-output text -Xclang -analyzer-werror -Iinclude -Icapi -I$(BIN)/_capi-lint
CAPI_TEST    = cd test/clients/capi && NERVIX_PREFIX="$(abspath $(BIN))/capi" NERVIX_PROGRAMS="$(abspath $(BIN))" \
               NERVIX_ARCHIVE="$(CURDIR)/dist/$(CAPI_DIST).tar.gz" "$(abspath $(BIN))/capi.test"

MAKEFLAGS += --no-print-directory

.PHONY: capi dist-capi capi-driver capi-test capi-lint bench-capi bench-load

# A prefix that may be moved. CMake's cache holds absolute paths, so that of a tree that was moved or copied is dropped.
capi: ## build the C library into bin/capi
	@grep -qsxF 'CMAKE_HOME_DIRECTORY:INTERNAL=$(CURDIR)' $(BIN)/capi-build/CMakeCache.txt || rm -rf $(BIN)/capi-build
	cmake -S . -B $(BIN)/capi-build -DCMAKE_INSTALL_MESSAGE=NEVER -DNERVIX_GO="$$(command -v $(GO))"
	cmake --build $(BIN)/capi-build
	cmake --install $(BIN)/capi-build --prefix "$(abspath $(BIN))/capi"

dist-capi: capi
	@mkdir -p dist
	tar -C $(BIN) --owner=0 --group=0 --sort=name --transform 's,^capi,$(CAPI_DIST),' -czf dist/$(CAPI_DIST).tar.gz capi

capi-driver: build capi
	$(GO) test -c -vet=off -tags capi -o $(BIN)/capi.test ./test/clients/capi

# CAPI_FLAGS goes to the test binary, for example CAPI_FLAGS='-test.run Valgrind/clocks -test.v'.
capi-test: capi-driver dist-capi ## test the C library
	@$(CAPI_TEST) -test.timeout 45m $(CAPI_FLAGS)

bench-capi: capi-driver python-install
	@$(CAPI_TEST) -test.run '^$$' -test.bench 'Library|Rows' -test.benchtime 1x -python "$(PYTHON_ENV)/bin/python"

# The appender and typed reads beside libpqxx with PostgreSQL.
bench-load: build capi
	bench/capi/load.sh $(BIN)

# Layout, the warnings of both compilers, and clang's static analyser over what is shipped. misuse.c is whole only inside its test.
# The C++ tests must also compile as C++17, because they instantiate the templates of the public headers.
# The underscore keeps what cgo generates out of ./... The analyser needs a limit for the many paths through appender.c.
capi-lint:
	clang-format-22 --dry-run -Werror $(CAPI_SOURCES) include/nervix/*.hpp
	@mkdir -p $(BIN)/_capi-lint
	cd capi && $(GO) tool cgo -objdir "$(abspath $(BIN))/_capi-lint" exports.go exports_rows.go exports_typed.go
	for cc in gcc clang-22; do \
	  $$cc $(CAPI_WARN) -std=gnu23 -Icapi $(filter-out %/misuse.c,$(filter %.c,$(CAPI_SOURCES))) && \
	  $$cc $(CAPI_WARN) -std=c++23 $(filter %.cpp,$(CAPI_SOURCES)) || exit 1; \
	done
	gcc $(CAPI_WARN) -std=c++17 capi/ctest/*.cpp
	$(CAPI_ANALYZE) $(filter-out capi/appender.c,$(wildcard capi/*.c)) examples/capi/*.c
	$(CAPI_ANALYZE) -Xclang -analyzer-config -Xclang max-nodes=10000 capi/appender.c
