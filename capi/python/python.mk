# SPDX-License-Identifier: Apache-2.0
# The targets of the Python client and of the connector SDK in plugins/python; the Makefile includes this file.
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
	rm -f $(DIST)/nervix-*.whl $(DIST)/nervix_connector-*.whl
	NERVIX_PREFIX="$(abspath $(BIN))/capi" $(PIP) wheel --no-deps --wheel-dir $(DIST) ./capi/python ./plugins/python

python-install: dist-python python-tools
	$(PIP) install --force-reinstall --no-index --no-deps $(DIST)/nervix-*.whl $(DIST)/nervix_connector-*.whl

# Tests the wheels. For example: make python-test PYTHON_PACKAGES=capi/python PYTEST_FLAGS='-k fork'
PYTHON_PACKAGES = capi/python plugins/python
python-test: build-core python-install ## test the Python packages
	for package in $(PYTHON_PACKAGES); do \
	  (cd $$package && NERVIX_PROGRAMS="$(abspath $(BIN))" "$(PYTHON_ENV)/bin/python" -m pytest -q $(PYTEST_FLAGS)) || exit 1; \
	done

# Building the SDK's wheel generates a module that mypy needs.
python-lint: python-install
	"$(PYTHON_ENV)/bin/ruff" check --no-cache $(PYTHON_PACKAGES)
	"$(PYTHON_ENV)/bin/ruff" format --no-cache --check $(PYTHON_PACKAGES)
	for package in $(PYTHON_PACKAGES); do \
	  (cd $$package && "$(PYTHON_ENV)/bin/python" -m mypy --cache-dir "$(PYTHON_ENV)/mypy") || exit 1; \
	done
