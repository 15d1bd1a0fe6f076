# The web console. The checks need Node.js 26, and the browser tests also Chromium.

# A node with a pipeline that runs until Ctrl-C, to explore in the console.
.PHONY: demo-live
demo-live: build-core ## run a pipeline to explore in the web console
	@./examples/live/run.sh

# Type-checks the console's JavaScript, and lints it and its tests. PRETTIER=--write reformats them.
PRETTIER ?= --check
CONSOLE_SCRIPTS = $(wildcard host/edge/console/assets/*.js test/clients/console/*.js)
.PHONY: lint-console
lint-console:
	@tools=$$(test/clients/console/tools.sh)/node_modules/.bin && \
	  $$tools/prettier $(PRETTIER) --log-level warn --print-width 120 --object-wrap collapse $(CONSOLE_SCRIPTS) && \
	  $$tools/tsc -p host/edge/console && \
	  $$tools/oxlint -c test/clients/console/oxlint.json $(CONSOLE_SCRIPTS)

.PHONY: console-tools
console-tools:
	test/clients/console/tools.sh
test-all soak: console-tools

.PHONY: bench-console
bench-console: build-core console-tools
	NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test -vet=off ./test/clients/console -run '^$$' -bench . -benchtime 1x

# Writes a picture of every page, in both themes and two widths, to bin/screenshots.
.PHONY: screenshots
screenshots: build console-tools
	NERVIX_SCREENSHOTS=$(abspath $(BIN))/screenshots $(TEST) ./test/clients/console -run TestScreenshots
