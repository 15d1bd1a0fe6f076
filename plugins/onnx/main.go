// SPDX-License-Identifier: Apache-2.0

// Command nervix-onnx runs one ONNX model for an inferencer. A node starts it with a socket as file
// descriptor 3; docs/internals/formats/onnx.md describes the messages. It is a module of its own, because
// the binding needs cgo and is large.
package main

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"syscall"

	ort "github.com/yalue/onnxruntime_go"
)

const protocolVersion = 1

// hello is the first message from the node.
type hello struct {
	Protocol  int      `json:"protocol"`
	Library   string   `json:"library"`
	Directory string   `json:"directory"`
	File      string   `json:"file"`
	Threads   int      `json:"threads"`
	Inputs    []formal `json:"inputs"`
	Outputs   []formal `json:"outputs"`
}

// formal is a tensor as the inferencer declares it.
type formal struct {
	Name    string `json:"name"`
	Element string `json:"element"`
	// Dims has a length, dimDynamic or dimBatch for each axis.
	Dims []int64 `json:"dims"`
}

const (
	dimDynamic = -1
	dimBatch   = -2
)

// answer is the response to a step of the handshake.
type answer struct {
	Error   string  `json:"error,omitempty"`
	Inputs  []value `json:"inputs,omitempty"`
	Outputs []value `json:"outputs,omitempty"`
}

// value is an input or output as the model declares it.
type value struct {
	Name string  `json:"name"`
	Type string  `json:"type"`
	Dims []int64 `json:"dims"`
}

func main() {
	socket := os.NewFile(3, "node")
	if info, err := socket.Stat(); err != nil || info.Mode()&os.ModeSocket == 0 {
		fmt.Fprintln(os.Stderr, "nervix-onnx is started by nervixd; to look at a model, run `nervixd model inspect FILE.onnx`")
		os.Exit(2)
	}
	// Official builds of the runtime report to their maker unless this is set before they are loaded.
	if err := os.Setenv("ORT_DISABLE_TELEMETRY", "1"); err != nil {
		os.Exit(1)
	}
	// One goroutine does all the work, mostly in C or in a blocking read. Without a second, idle processor,
	// Go's scheduler would poll for such calls and wake another thread during each.
	runtime.GOMAXPROCS(2)
	go func() {
		// The node never writes here. If it dies, the input ends, even during a long run.
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	if err := serve(&conn{r: bufio.NewReader(socket), w: socket}); err != nil && !errors.Is(err, io.EOF) {
		fmt.Fprintln(os.Stderr, "nervix-onnx:", err)
		os.Exit(1)
	}
}

// conn exchanges messages, each of which follows its length.
type conn struct {
	r   io.Reader
	w   io.Writer
	buf []byte
}

// read returns the next message, which is valid until the next call.
func (c *conn) read() ([]byte, error) {
	var size [8]byte
	if _, err := io.ReadFull(c.r, size[:]); err != nil {
		return nil, err
	}
	n := int(binary.LittleEndian.Uint64(size[:]))
	c.buf = slices.Grow(c.buf[:0], max(n, 16))[:n] // from 16 bytes on, Go aligns for every element type
	_, err := io.ReadFull(c.r, c.buf)
	return c.buf, err
}

// write sends a message whose first 8 bytes are reserved for its length.
func (c *conn) write(message []byte) error {
	binary.LittleEndian.PutUint64(message, uint64(len(message)-8))
	_, err := c.w.Write(message)
	return err
}

func (c *conn) answer(a answer, failure error) error {
	if failure != nil {
		a.Error = strings.Join(strings.Fields(failure.Error()), " ")
	}
	body, err := json.Marshal(a)
	if err != nil {
		return err
	}
	return c.write(append(make([]byte, 8), body...))
}

// serve answers requests until the node closes the socket. After a failed step of the handshake the node
// sends nothing more.
func serve(c *conn) error {
	var h hello
	request, err := c.read()
	if err == nil {
		err = json.Unmarshal(request, &h)
	}
	if err == nil {
		err = c.answer(answer{}, loadLibrary(h))
	}
	if err == nil {
		_, err = c.read()
	}
	if err != nil {
		return err
	}
	m, signature, err := loadModel(h)
	for err = c.answer(signature, err); err == nil; {
		if request, err = c.read(); err == nil {
			err = c.write(m.respond(request))
		}
	}
	return err
}

func loadLibrary(h hello) error {
	if h.Protocol != protocolVersion {
		return fmt.Errorf("the plugin has protocol version %d and the node %d", protocolVersion, h.Protocol)
	}
	ort.SetSharedLibraryPath(h.Library)
	// The runtime's log may quote the values of rows.
	err := ort.InitializeEnvironment(ort.WithLogLevelFatal())
	switch {
	case err == nil:
		return ort.DisableTelemetry()
	case strings.Contains(err.Error(), "Error setting ORT API base"):
		return errors.New("the library is too old")
	case strings.Contains(err.Error(), "OrtGetApiBase"):
		return errors.New("the library is not ONNX Runtime")
	}
	_, reason, _ := strings.Cut(err.Error(), h.Library+": ") // the rest is dlerror's text
	if reason != "" {
		return errors.New(reason)
	}
	return err
}

// loadModel opens the model. If h declares no inputs, it returns the model's signature instead.
func loadModel(h hello) (_ *model, signature answer, err error) {
	if err := os.Chdir(h.Directory); err != nil {
		return nil, signature, err
	}
	options, err := ort.NewSessionOptions()
	if err != nil {
		return nil, signature, err
	}
	defer options.Destroy()
	err = errors.Join(
		options.SetIntraOpNumThreads(h.Threads), options.SetInterOpNumThreads(1),
		options.AddSessionConfigEntry("session.intra_op.allow_spinning", "0"), // the node needs the cores too
		// The runtime would keep a pattern for every size of batch.
		options.SetMemPattern(false),
	)
	if err != nil {
		return nil, signature, err
	}
	if len(h.Inputs) == 0 {
		inputs, outputs, err := ort.GetInputOutputInfoWithOptions(h.File, options)
		return nil, answer{Inputs: describe(inputs), Outputs: describe(outputs)}, innermost(err)
	}
	m := &model{inputs: h.Inputs, outputs: h.Outputs, results: make([][]byte, len(h.Outputs))}
	if m.shared, err = mapRequests(); err != nil {
		return nil, signature, err
	}
	m.session, err = ort.NewDynamicAdvancedSession(h.File, names(h.Inputs), names(h.Outputs), options)
	return m, signature, innermost(err)
}

// mapRequests maps the memory in which the node may put a request.
func mapRequests() ([]byte, error) {
	const fd = 4
	var info syscall.Stat_t
	if err := syscall.Fstat(fd, &info); err != nil {
		return nil, err
	}
	return syscall.Mmap(fd, 0, int(info.Size), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
}

// innermost removes the binding's prefixes from an error of the runtime.
func innermost(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}

func names(list []formal) (names []string) {
	for _, f := range list {
		names = append(names, f.Name)
	}
	return names
}

func describe(list []ort.InputOutputInfo) (values []value) {
	for _, info := range list {
		v := value{Name: info.Name, Dims: info.Dimensions, Type: "a value of type " + info.OrtValueType.String()}
		switch info.OrtValueType {
		case ort.ONNXTypeSequence:
			v.Type = "a sequence"
		case ort.ONNXTypeMap:
			v.Type = "a map"
		case ort.ONNXTypeTensor:
			v.Type = "a tensor of " + strings.TrimPrefix(info.DataType.String(), "ONNX_TENSOR_ELEMENT_DATA_TYPE_")
			for name, element := range elements {
				if element == info.DataType {
					v.Type = name
				}
			}
		}
		values = append(values, v)
	}
	return values
}
