// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// network lies between the nodes, which are numbered from 1. The test itself always reaches them.
type network interface {
	Attach(number int, o *nodes.Options)
	// Block drops the packets of one direction, or lets them pass again.
	Block(from, to int, on bool)
}

// insideVariable marks the process that runInNamespace starts.
const insideVariable = "NERVIX_TEST_NAMESPACE"

// withNetwork runs a test over namespaces where it may make them, else or with NERVIX_FORWARDERS=1 over forwarders. For namespaces the test
// starts again in one of its own, so the network of the machine is never changed and nothing is left of it.
func withNetwork(t *testing.T, test func(network)) {
	const faultCluster = "ip link add name hub type bridge && ip link add name one type veth peer name two && nsenter --net --target $$ true"
	switch {
	case os.Getenv(insideVariable) != "":
		t.Log("partitions by network namespaces")
		test(newNamespaces(t))
	case os.Getenv("NERVIX_FORWARDERS") != "" || exec.Command("unshare", "--net", "sh", "-c", faultCluster).Run() != nil:
		t.Log("partitions by UDP forwarders")
		test(nodes.NewForwarders(t))
	default:
		runInNamespace(t, "--net")
	}
}

// runInNamespace runs the test again in a new process, whose namespace a flag of unshare selects.
func runInNamespace(t *testing.T, namespace string) {
	inside := exec.Command("unshare", namespace, os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") {
			inside.Args = append(inside.Args, "-"+f.Name+"="+f.Value.String())
		}
	})
	if end, ok := t.Deadline(); ok {
		inside.Args = append(inside.Args, "-test.timeout="+(time.Until(end)*9/10).String())
	}
	inside.Env = append(os.Environ(), insideVariable+"=1", "NERVIX_PROGRAMS="+filepath.Dir(nodes.Built().Daemon))
	inside.Stdout, inside.Stderr = t.Output(), t.Output()
	nodes.NoError(t, inside.Run())
}

// namespaces gives each node a network stack, joined by a bridge in that of the test.
type namespaces struct {
	t       *testing.T
	holders []string // a process in each; that of the test is the first
}

func newNamespaces(t *testing.T) *namespaces {
	n := &namespaces{t, []string{strconv.Itoa(os.Getpid())}}
	n.ip(0, "link set lo up; link add name hub address 02:00:00:00:00:fe type bridge; address add 192.0.2.254/24 dev hub; link set hub up")
	return n
}

func (n *namespaces) ip(number int, commands string, values ...any) {
	ip := exec.Command("nsenter", "--net", "--target", n.holders[number], "ip", "-batch", "-")
	ip.Stdin = strings.NewReader(strings.ReplaceAll(fmt.Sprintf(commands, values...)+";", ";", "\n"))
	if said, err := ip.CombinedOutput(); err != nil {
		n.t.Fatalf("ip %s: %v\n%s", commands, err, said)
	}
}

func (n *namespaces) Attach(number int, o *nodes.Options) {
	holder := exec.Command("unshare", "--net", "sh", "-c", "echo $$; read end")
	in, noInput := holder.StdinPipe()
	out, noOutput := holder.StdoutPipe()
	nodes.NoError(n.t, cmp.Or(noInput, noOutput, holder.Start()))
	n.t.Cleanup(func() { _, _ = in.Close(), holder.Wait() })
	var pid string
	if _, err := fmt.Fscan(out, &pid); err != nil {
		n.t.Fatal(err)
	}
	n.holders = append(n.holders, pid)
	n.ip(0, "link add name port%[1]d type veth peer name wire netns %[2]s; link set port%[1]d master hub up", number, pid)
	n.ip(number, "link set lo up; address add 192.0.2.%d/24 dev wire; link set wire up", number)
	// All namespaces share the kernel's limit of 1,024 learned neighbours, which 33 nodes would exceed.
	// Permanent entries do not count.
	commands := []string{fmt.Sprintf("link set wire address 02:00:00:00:00:%02x", number)}
	for other := 1; other <= registry.MaxMembers; other++ {
		commands = append(commands, fmt.Sprintf("neighbour add 192.0.2.%d lladdr 02:00:00:00:00:%02[1]x dev wire", other))
	}
	n.ip(number, "%s", strings.Join(commands, ";"))
	o.Command = []string{"nsenter", "--net", "--target", pid, nodes.Built().Daemon}
	for i, flag := range o.Flags {
		o.Flags[i] = strings.Replace(flag, "=127.0.0.", "=192.0.2.", 1)
	}
}

// Block models both kinds of network failure: packets to an odd node are dropped, and sending to an
// even one fails.
func (n *namespaces) Block(from, to int, on bool) {
	verb := map[bool]string{true: "replace", false: "delete"}[on]
	if to%2 == 1 {
		n.ip(from, "neighbour %s 192.0.2.%d lladdr 02:00:00:00:00:00 dev wire", verb, to)
	} else {
		n.ip(from, "route %s unreachable 192.0.2.%d", verb, to)
	}
}
