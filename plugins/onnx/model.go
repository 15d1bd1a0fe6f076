// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/binary"
	"fmt"
	"slices"
	"unsafe"

	ort "github.com/yalue/onnxruntime_go"
)

// elements are the types of tensors, by their names in NSPL.
var elements = map[string]ort.TensorElementDataType{
	"F32": ort.TensorElementDataTypeFloat, "F64": ort.TensorElementDataTypeDouble,
	"I32": ort.TensorElementDataTypeInt32, "I64": ort.TensorElementDataTypeInt64,
	"BOOL": ort.TensorElementDataTypeBool, "STRING": ort.TensorElementDataTypeString,
}

// model is a loaded model. It trusts its requests, which only the node sends.
type model struct {
	session         *ort.DynamicAdvancedSession
	inputs, outputs []formal
	shared          []byte   // with the node
	rest            []byte   // of the request
	results         [][]byte // the memory of each output, kept between runs
	response        []byte
}

// respond performs the runs of a request. The response is valid until the next call.
func (m *model) respond(request []byte) []byte {
	m.rest, m.response = request, appendInt(m.response[:0], 0)
	runs := m.int()
	var slot []byte
	if runs == 0 { // the request is in shared memory
		at, size := m.int(), m.int()
		slot = m.shared[at : at+size]
		m.rest = slot
		runs = m.int()
	}
	for range runs {
		start := len(m.response)
		if err := m.run(); err != nil {
			m.response = appendBytes(m.response[:start], []byte(innermost(err).Error()+" "))
		}
	}
	if body := m.response[8:]; slot != nil && len(body) <= len(slot) {
		return appendInt(m.response[:8], copy(slot, body))
	}
	return m.response
}

// run reads the inputs of one run and appends its outputs. It reads all inputs even if it fails.
func (m *model) run() (err error) {
	values := make([]ort.Value, len(m.inputs)+len(m.outputs))
	defer func() {
		for _, v := range values {
			if v != nil {
				_ = v.Destroy() // it only frees memory
			}
		}
	}()
	inputs, outputs := values[:len(m.inputs)], values[len(m.inputs):]
	var rows int64
	for i, f := range m.inputs {
		shape := make(ort.Shape, len(f.Dims))
		for axis := range shape {
			if shape[axis] = int64(m.int()); f.Dims[axis] == dimBatch {
				rows = shape[axis]
			}
		}
		if data := m.bytes(); err == nil {
			inputs[i], err = newTensor(f.Element, shape, data)
		}
	}
	for i := 0; i < len(outputs) && err == nil; i++ {
		outputs[i], err = m.prepare(i, rows)
	}
	if err != nil {
		return err
	}
	if err := m.session.Run(inputs, outputs); err != nil {
		return err
	}
	m.response = appendInt(m.response, 0) // no error
	for i, v := range outputs {
		data, err := contents(v)
		if err != nil {
			return err
		}
		var shape ort.Shape
		if len(m.outputs[i].Dims) > 0 {
			shape = v.GetShape()
		}
		m.response = appendInt(m.response, len(shape))
		for _, length := range shape {
			m.response = appendInt(m.response, int(length))
		}
		m.response = appendBytes(m.response, data)
	}
	return nil
}

// widths are the bytes of an element.
var widths = map[string]int{"F32": 4, "F64": 8, "I32": 4, "I64": 8, "BOOL": 1}

// prepare returns a tensor for the runtime to write output i into, or nil if its size is not known. The
// binding would otherwise copy the output into new memory, and it cannot do that for a scalar.
func (m *model) prepare(i int, rows int64) (ort.Value, error) {
	f := m.outputs[i]
	if f.Element == "STRING" || slices.Contains(f.Dims, dimDynamic) {
		return nil, nil
	}
	shape, size := slices.Clone(f.Dims), widths[f.Element]
	for axis := range shape {
		if shape[axis] == dimBatch {
			shape[axis] = rows
		}
		size *= int(shape[axis])
	}
	m.results[i] = slices.Grow(m.results[i][:0], max(size, 16))[:size]
	return newTensor(f.Element, shape, m.results[i])
}

// newTensor returns a tensor that borrows data, unless it holds strings.
func newTensor(element string, shape ort.Shape, data []byte) (ort.Value, error) {
	if len(shape) == 0 {
		return newScalar(element, data)
	}
	if element != "STRING" {
		if len(data) == 0 { // the binding wants an address
			data = make([]byte, 16)
		}
		return some(ort.NewCustomDataTensor(shape, data, elements[element]))
	}
	var texts []string
	for len(data) > 0 {
		end := 4 + int(binary.LittleEndian.Uint32(data))
		texts, data = append(texts, string(data[4:end])), data[end:]
	}
	t, err := ort.NewStringTensor(shape)
	if err != nil {
		return nil, err
	}
	if len(texts) == 0 {
		return t, nil
	}
	return t, t.SetContents(texts)
}

func newScalar(element string, data []byte) (ort.Value, error) {
	switch at := unsafe.Pointer(&data[0]); element {
	case "F32":
		return some(ort.NewScalar(*(*float32)(at)))
	case "F64":
		return some(ort.NewScalar(*(*float64)(at)))
	case "I32":
		return some(ort.NewScalar(*(*int32)(at)))
	case "I64":
		return some(ort.NewScalar(*(*int64)(at)))
	case "BOOL":
		return some(ort.NewScalar(data[0] != 0))
	}
	return nil, fmt.Errorf("a %s tensor needs an axis", element)
}

// some converts the result of a constructor, so that the value is nil after an error.
func some[T ort.Value](v T, err error) (ort.Value, error) {
	if err != nil {
		return nil, err
	}
	return v, nil
}

// contents returns the elements of a tensor as messages hold them.
func contents(v ort.Value) (data []byte, err error) {
	if t, ok := v.(*ort.CustomDataTensor); ok {
		return t.GetData(), nil
	}
	if t, ok := v.(*ort.StringTensor); ok {
		if t.GetShape().FlattenedSize() == 0 {
			return nil, nil
		}
		texts, err := t.GetContents()
		for _, text := range texts {
			data = append(binary.LittleEndian.AppendUint32(data, uint32(len(text))), text...)
		}
		return data, err
	}
	for _, raw := range []func(ort.Value) ([]byte, bool){raw[float32], raw[int64], raw[float64], raw[int32], raw[bool]} {
		if data, ok := raw(v); ok {
			return data, nil
		}
	}
	return nil, fmt.Errorf("an output is a %T", v)
}

// raw returns the memory of v if its elements have the type T.
func raw[T ort.TensorData](v ort.Value) (_ []byte, ok bool) {
	var values []T
	switch t := v.(type) {
	case *ort.Tensor[T]:
		values = t.GetData()
	case *ort.Scalar[T]:
		values = []T{t.GetData()}
	default:
		return nil, false
	}
	var one T
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(values))), len(values)*int(unsafe.Sizeof(one))), true
}

func (m *model) int() int {
	n := binary.LittleEndian.Uint64(m.rest)
	m.rest = m.rest[8:]
	return int(n)
}

func (m *model) bytes() []byte {
	size := m.int()
	data := m.rest[:size]
	m.rest = m.rest[(size+7)&^7:]
	return data
}

func appendInt(dst []byte, n int) []byte { return binary.LittleEndian.AppendUint64(dst, uint64(n)) }

func appendBytes(dst, data []byte) []byte {
	dst = append(appendInt(dst, len(data)), data...)
	return append(dst, make([]byte, -len(dst)&7)...)
}
