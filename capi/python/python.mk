# SPDX-License-Identifier: Apache-2.0
# The targets of the Python package; the Makefile includes this file.
# The underscore keeps the virtual environment out of Go's pattern ./...
PYTHON_ENV = $(abspath $(BIN))/_python
PIP        = "$(PYTHON_ENV)/bin/python" -m pip --quiet --disable-pip-version-check

.PHONY: dist-python python-tools python-install python-test python-lint

$(BIN)/_python/bin/pip:
	python3 -m venv $(BIN)/_python

python-tools: $(BIN)/_python/ready
$(BIN)/_python/ready: capi/python/tests/requirements.txt | $(BIN)/_python/bin/pip
	$(PIP) install --no-compile -r $<
	@touch $@

dist-python: capi | $(BIN)/_python/bin/pip
	rm -f $(DIST)/nervix-*.whl
	NERVIX_PREFIX="$(abspath $(BIN))/capi" $(PIP) wheel --no-deps --wheel-dir $(DIST) ./capi/python

python-install: dist-python python-tools
	$(PIP) install --force-reinstall --no-index $(DIST)/nervix-*.whl

# Tests the wheel. For example: make python-test PYTEST_FLAGS='-k fork'
python-test: build-core python-install ## test the Python package
	cd capi/python && NERVIX_PROGRAMS="$(abspath $(BIN))" "$(PYTHON_ENV)/bin/python" -m pytest -q $(PYTEST_FLAGS)

python-lint: python-tools
	"$(PYTHON_ENV)/bin/ruff" check --no-cache capi/python
	"$(PYTHON_ENV)/bin/ruff" format --no-cache --check capi/python
	cd capi/python && "$(PYTHON_ENV)/bin/python" -m mypy --cache-dir "$(PYTHON_ENV)/mypy"
