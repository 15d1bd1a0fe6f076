# The plugin of inferencers and ONNX Runtime, which is taken from its maker's Python wheel.
ONNX_DIR := $(BIN)/onnx
.PHONY: onnx onnx-models onnx-test bench-onnx

onnx: $(BIN)/connectors/libonnxruntime.so.1 ## build the plugin that runs ONNX models
	$(GO) build -C plugins/onnx -o $(abspath $(BIN))/connectors/nervix-onnx .
	@install -m 644 "$$($(GO) list -C plugins/onnx -m -f '{{.Dir}}' github.com/yalue/onnxruntime_go)/LICENSE" \
	  $(BIN)/connectors/nervix-onnx-binding-license.txt

$(BIN)/connectors/libonnxruntime.so.1: plugins/onnx/install-runtime.sh examples/inference/requirements.txt
	plugins/onnx/install-runtime.sh $(@D)

# The models of the example and the tests, with the results of Python's onnxruntime.
onnx-models: $(ONNX_DIR)/ready
$(ONNX_DIR)/python/ready: examples/inference/requirements.txt
	python3 -m venv $(@D)
	$(@D)/bin/pip install --quiet --disable-pip-version-check --no-compile -r $<
	@touch $@
$(ONNX_DIR)/ready: $(ONNX_DIR)/python/ready examples/inference/train.py test/extensions/functions/testdata/models.py
	$(ONNX_DIR)/python/bin/python examples/inference/train.py $(ONNX_DIR)/example
	$(ONNX_DIR)/python/bin/python test/extensions/functions/testdata/models.py $(ONNX_DIR)/test
	@touch $@

# Without the two targets, the other suites skip the tests of inferencers.
onnx-test: build-core onnx onnx-models
	NERVIX_ONNX=required $(TEST) ./test/extensions/functions

bench-onnx: onnx onnx-models
	NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test -vet=off ./test/extensions/functions -run '^$$' -bench Inference -benchtime 300x -count 3
