module github.com/nervix-go/nervix/plugins/onnx

go 1.27

require github.com/yalue/onnxruntime_go v1.38.1
