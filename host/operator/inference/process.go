// SPDX-License-Identifier: Apache-2.0

package inference

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

const (
	protocolVersion = 1
	// maxMessage bounds a message in either direction. It keeps the offsets of a column within 32 bits.
	maxMessage = 1 << 30
	// watchInterval is how often the memory and the running time of a busy process are checked.
	watchInterval = 20 * time.Millisecond
	// socketBuffer lets a usual batch be written without waiting for the reader. The kernel may grant less.
	socketBuffer = 4 << 20
)

// hello is the first message to a process. Without File the process only loads the library, and without
// Inputs it only describes the model.
type hello struct {
	Protocol  int      `json:"protocol"`
	Library   string   `json:"library"`
	Directory string   `json:"directory"`
	File      string   `json:"file"`
	Threads   int      `json:"threads"`
	Inputs    []formal `json:"inputs"`
	Outputs   []formal `json:"outputs"`

	shared *shared // set with Inputs; it becomes file descriptor 4
}

// formal is a declared tensor.
type formal struct {
	Name    string    `json:"name"`
	Element string    `json:"element"`
	Dims    []ast.Dim `json:"dims"`
}

// process is a running plugin. Requests are pipelined: the next is written while the plugin runs one.
type process struct {
	cmd    *exec.Cmd
	socket *os.File
	done   chan struct{} // closed when the process and its watcher have ended

	writing sync.Mutex
	last    chan struct{} // closed when the response to the last request has been read; guarded by writing

	mu          sync.Mutex
	timeout     time.Duration // of the oldest request
	pending     int
	since       vtime.Mono // when the oldest pending request became the oldest
	answered    int
	reason      string        // why the process ended; the first one counts
	exceeded    bool          // the reason is a limit, and no request has been blamed for it yet
	outOfMemory bool          // the reason is MAX MEMORY
	busy        chan struct{} // wakes the watcher
}

// limitError is the error of the request that was running when the process exceeded a limit.
type limitError struct {
	error
	rows int // of the request; set by infer
}

func (e *limitError) Unwrap() error { return e.error }

// launch starts a process and waits until it has done what h asks for.
func (r *Runtime) launch(ctx context.Context, h hello, limits ast.ModelLimits) (_ *process, _ Signature, err error) {
	plugin, library, err := r.paths()
	if err != nil {
		return nil, Signature{}, err
	}
	h.Protocol, h.Library, h.Threads = protocolVersion, library, int(max(limits.Threads.Value, 1))
	p, err := startProcess(plugin, h.shared, limits.MaxMemory)
	if err != nil {
		return nil, Signature{}, failure(fault.ONNXRuntime, "%s cannot be started: %v", plugin, err)
	}
	defer context.AfterFunc(ctx, func() { p.kill("the node stopped it") })()

	// The library is loaded in a step of its own, so that even a crash is attributed correctly.
	greeting, _ := json.Marshal(h) // it has only strings and numbers
	var signature Signature
	if why := p.step(greeting, &signature); why != "" && p.exceededMemory() {
		err = failure(fault.ONNXModel, "%s cannot be loaded: %s", h.File, why)
	} else if why != "" {
		err = failure(fault.ONNXRuntime, "ONNX Runtime cannot be loaded from %s: %s. "+
			"Run `make onnx`, or install version 1.24 or newer and pass its library with --onnx-library FILE", library, why)
	} else if h.File == "" {
		return p, signature, nil
	} else if why := p.step(nil, &signature); why != "" {
		why = strings.ReplaceAll(why, h.Directory+"/", "")
		err = failure(fault.ONNXModel, "%s cannot be loaded: %s%s", h.File, why, formatHint(h))
	}
	if p.checkMemory(limits.MaxMemory); err == nil && p.why() != "" { // a quick load escapes the watcher
		err = failure(fault.ONNXModel, "%s cannot be loaded: %s", h.File, p.why())
	}
	if err != nil {
		p.close()
		return nil, Signature{}, cmp.Or(context.Cause(ctx), err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.timeout, p.answered = time.Duration(min(limits.Timeout.NS, 1<<62)), 0
	return p, signature, nil
}

// formatHint recognizes the files that are often mistaken for ONNX models.
func formatHint(h hello) string {
	file, err := os.Open(h.Directory + "/" + h.File)
	if err != nil {
		return ""
	}
	defer file.Close()
	head := make([]byte, 24)
	n, _ := io.ReadFull(file, head) // a shorter file matches less
	switch head = head[:n]; {
	case n > 1 && head[0] == 0x80 && head[1] <= 5:
		return "; it is a Python pickle: convert the model with skl2onnx"
	case bytes.HasPrefix(head, []byte("PK\x03\x04")):
		return "; it is a ZIP archive, such as a PyTorch or Keras checkpoint: export the model as ONNX"
	case bytes.HasPrefix(head, []byte("version https://git-lfs")):
		return "; it is a Git LFS pointer: run git lfs pull"
	}
	return ""
}

// step performs one step of the handshake, and returns why it failed, or "".
func (p *process) step(body []byte, signature *Signature) string {
	response, err := p.exchange(append(make([]byte, 8), body...), nil)
	if err != nil {
		return p.why()
	}
	var answer struct {
		Signature
		Error string `json:"error"`
	}
	if err := json.Unmarshal(response, &answer); err != nil {
		return "the plugin's response is malformed"
	}
	*signature = answer.Signature
	return plain.Text(fmt.Sprintf("%.1000s", answer.Error))
}

func startProcess(plugin string, requests *shared, maxMemory ast.Size) (*process, error) {
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	for _, fd := range pair {
		_ = syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_SNDBUF, socketBuffer) // only speed depends on it
	}
	err = syscall.SetNonblock(pair[0], true)
	p := &process{
		cmd: exec.Command(plugin), socket: os.NewFile(uintptr(pair[0]), "plugin"), timeout: loadTimeout,
		done: make(chan struct{}), busy: make(chan struct{}, 1),
	}
	theirs := os.NewFile(uintptr(pair[1]), "node")
	defer theirs.Close()
	// The plugin enters the model's directory only after it has loaded the library, so that a relative
	// entry of LD_LIBRARY_PATH cannot select an uploaded file.
	p.cmd.Dir, p.cmd.ExtraFiles = "/", []*os.File{theirs}
	if requests != nil {
		p.cmd.ExtraFiles = append(p.cmd.ExtraFiles, requests.file)
	}
	p.cmd.Env = []string{"ORT_DISABLE_TELEMETRY=1", "LD_LIBRARY_PATH=" + os.Getenv("LD_LIBRARY_PATH")}
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C must not end it before the drain
	if err == nil {
		_, err = p.cmd.StdinPipe() // the plugin exits when the node's end closes
	}
	if err == nil {
		err = p.cmd.Start()
	}
	if err != nil {
		p.socket.Close()
		return nil, err
	}
	go func() {
		defer close(p.done)
		exited := make(chan struct{})
		var watcher sync.WaitGroup
		watcher.Go(func() { p.watch(exited, maxMemory) })
		_ = p.cmd.Wait() // ProcessState has the outcome
		p.kill("the process ended (" + p.cmd.ProcessState.String() + ")")
		close(exited)
		watcher.Wait()
		p.socket.Close()
	}()
	return p, nil
}

// watch kills the process if it exceeds a limit. It sleeps while no request is pending.
func (p *process) watch(exited <-chan struct{}, maxMemory ast.Size) {
	alarm := osclock.NewAlarm(watchInterval)
	defer alarm.Stop()
	for {
		select {
		case <-exited:
			return
		case <-alarm.C():
		}
		p.checkMemory(maxMemory)
		p.mu.Lock()
		idle, timeout := p.pending == 0, p.timeout
		late := !idle && osclock.Mono().Sub(p.since) > timeout
		p.mu.Unlock()
		if late {
			p.killForLimit("the process exceeded its TIMEOUT of " + timeout.String())
		}
		if idle {
			select {
			case <-exited:
				return
			case <-p.busy:
			}
		}
		alarm.Reset(watchInterval)
	}
}

// checkMemory kills the process if its peak resident memory is above the limit.
func (p *process) checkMemory(limit ast.Size) {
	status, _ := os.ReadFile("/proc/" + strconv.Itoa(p.cmd.Process.Pid) + "/status") // empty once it has ended
	_, rest, _ := bytes.Cut(status, []byte("VmHWM:"))
	number, _, _ := bytes.Cut(rest, []byte("kB"))
	kib, _ := strconv.ParseUint(string(bytes.TrimSpace(number)), 10, 64)
	if limit.Bytes > 0 && kib<<10 > limit.Bytes {
		p.mu.Lock()
		p.outOfMemory = p.outOfMemory || p.reason == ""
		p.mu.Unlock()
		p.killForLimit(fmt.Sprintf("the process exceeded MAX MEMORY %s with %d MiB", limit.Text, kib>>10))
	}
}

// exceededMemory reports whether checkMemory has ended the process.
func (p *process) exceededMemory() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.outOfMemory
}

// kill ends the process without waiting for it.
func (p *process) kill(reason string) {
	p.mu.Lock()
	p.reason = cmp.Or(p.reason, reason)
	p.mu.Unlock()
	_ = p.cmd.Process.Kill() // it may have ended already
}

// killForLimit is kill for a limit that a smaller request might not have exceeded.
func (p *process) killForLimit(reason string) {
	p.mu.Lock()
	if p.reason == "" {
		p.reason, p.exceeded = reason, true
	}
	p.mu.Unlock()
	p.kill(reason)
}

func (p *process) close() {
	p.kill("the node stopped it")
	<-p.done
}

// why returns why the process ended, or "" while it runs.
func (p *process) why() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.reason
}

// exchange sends a request and returns the response, reusing buf. The first 8 bytes of request are
// overwritten with its length. After an error the process has ended.
func (p *process) exchange(request, buf []byte) ([]byte, error) {
	binary.LittleEndian.PutUint64(request, uint64(len(request)-8))
	read := make(chan struct{})
	defer close(read)

	p.writing.Lock()
	previous := p.last
	p.last = read
	p.count(+1)
	_, err := p.socket.Write(request)
	p.writing.Unlock()
	if previous != nil {
		<-previous
	}
	if err == nil {
		buf, err = p.read(buf)
	}
	if err != nil {
		<-p.done // if it only closed the socket, the watcher ends it, because this request stays pending
		return nil, p.requestError()
	}
	p.count(-1)
	return buf, nil
}

// requestError returns the error of a request that the ended process did not answer. Requests fail in
// order, so the first one is the one that was running.
func (p *process) requestError() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	err := failure(fault.ONNXProcess, "%s", p.reason)
	if p.exceeded {
		p.exceeded, err = false, &limitError{error: err}
	}
	return err
}

func (p *process) read(buf []byte) ([]byte, error) {
	buf = slices.Grow(buf[:0], 8)[:8]
	if _, err := io.ReadFull(p.socket, buf); err != nil {
		return nil, err
	}
	size := binary.LittleEndian.Uint64(buf)
	if size > maxMessage {
		p.killForLimit("the outputs of one batch exceed 1 GiB")
		<-p.done // later requests must not read the rest as their response
		return nil, io.ErrShortBuffer
	}
	buf = slices.Grow(buf[:0], int(size))[:size]
	_, err := io.ReadFull(p.socket, buf)
	return buf, err
}

// count records that a request was sent (+1) or answered (-1).
func (p *process) count(delta int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if delta < 0 {
		p.answered++
	}
	if delta < 0 || p.pending == 0 {
		p.since = osclock.Mono()
	}
	p.pending += delta
	select {
	case p.busy <- struct{}{}:
	default:
	}
}
