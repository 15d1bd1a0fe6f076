// SPDX-License-Identifier: Apache-2.0

package seeded

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const (
	// insideVariable marks a test process that has its own network and mount namespaces.
	insideVariable = "NERVIX_TEST_NAMESPACE"
	namespace      = "streams"
	// bridgeAddress is that of the test process and the DNS server.
	bridgeAddress = "192.0.2.254"
)

// manifest has the fields that the test reads from a StatefulSet or a Kustomization.
type manifest struct {
	ConfigMaps []struct{ Literals []string } `yaml:"configMapGenerator"`
	Metadata   struct{ Name string }
	Spec       struct {
		Replicas int
		Service  string `yaml:"serviceName"`
		Template struct {
			Spec struct{ Containers []container }
		}
	}
}

type container struct {
	Args  []string
	Env   []struct{ Name, Value string }
	Ports []struct {
		Name   string
		Number string `yaml:"containerPort"`
	}
	Liveness  probe `yaml:"livenessProbe"`
	Readiness probe `yaml:"readinessProbe"`
	Mounts    []struct {
		Path string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
}

type probe struct {
	Get struct{ Path, Port string } `yaml:"httpGet"`
}

func readManifest(t *testing.T, name string) (m manifest) {
	nodes.NoError(t, yaml.Unmarshal(nodes.ReadFile(t, "../../../packaging/kubernetes/"+name), &m))
	return m
}

// deployment runs the pods of the manifests as processes, each in a network namespace.
type deployment struct {
	t         *testing.T
	files     *nodes.Workspace // the shared file root
	container container
	service   string
	pods      []*pod // voters first
	dns       *exec.Cmd
	hostsFile string
	lastHost  int // the last byte of the newest address
}

type pod struct {
	*nodes.Node // the latest process
	name, ip    string
	env         []string
	volumes     string // the directory that stands for /
}

// withDeployment runs the test again in new namespaces, so that the machine's network is not changed.
func withDeployment(t *testing.T, test func(*deployment)) {
	if os.Getenv(insideVariable) != "" {
		test(newDeployment(t))
		return
	}
	const trial = "ip link add name hub type bridge && ip link add name a type veth peer name b && dnsmasq --version"
	if testing.Short() || exec.Command("unshare", "--net", "--mount", "sh", "-c", trial).Run() != nil {
		t.Skip("a long test that needs root, iproute2 and dnsmasq")
	}
	t.Parallel()
	inside := exec.Command("unshare", "--net", "--mount", os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	inside.Env = append(os.Environ(), insideVariable+"=1", "NERVIX_PROGRAMS="+filepath.Dir(nodes.Must(nodes.CLI())))
	inside.Stdout, inside.Stderr = t.Output(), t.Output()
	nodes.NoError(t, inside.Run())
}

func newDeployment(t *testing.T) *deployment {
	common := readManifest(t, "node.yaml").Spec
	d := &deployment{
		t: t, files: nodes.NewWorkspace(t), container: common.Template.Spec.Containers[0], service: common.Service,
		hostsFile: filepath.Join(t.TempDir(), "hosts"),
	}
	for _, file := range []string{"voters.yaml", "workers.yaml"} {
		set := readManifest(t, file)
		env := readManifest(t, "kustomization.yaml").ConfigMaps[0].Literals
		for _, v := range set.Spec.Template.Spec.Containers[0].Env {
			env = append(env, v.Name+"="+v.Value)
		}
		for i := range set.Spec.Replicas {
			p := &pod{name: fmt.Sprint(set.Metadata.Name, "-", i), env: env, volumes: t.TempDir()}
			nodes.WriteFile(t, p.volumes+"/cluster/secret", []byte(clusterSecret))
			nodes.NoError(t, os.Mkdir(p.volumes+"/secrets", 0o755))
			d.pods = append(d.pods, p)
		}
	}
	d.ip(os.Getpid(), "link set lo up", "link add name hub address 02:00:00:00:00:fe type bridge",
		"address add "+bridgeAddress+"/24 dev hub", "link set hub up")
	d.startDNS()
	return d
}

// startDNS serves the names of the pods, with the resolver settings of Kubernetes.
func (d *deployment) startDNS() {
	resolver := filepath.Join(d.t.TempDir(), "resolv.conf")
	nodes.WriteFile(d.t, resolver, fmt.Appendf(nil,
		"nameserver %s\nsearch %s.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n",
		bridgeAddress, namespace))
	nodes.Pipe(d.t, "", "mount", "--bind", resolver, "/etc/resolv.conf")
	var log nodes.Output
	d.dns = exec.Command("dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/",
		"--addn-hosts="+d.hostsFile)
	d.dns.Stderr = &log
	nodes.NoError(d.t, d.dns.Start())
	d.t.Cleanup(func() {
		_ = d.dns.Process.Kill()
		_ = d.dns.Wait()
	})
	nodes.Eventually(d.t, "dnsmasq runs", func() bool { return strings.Contains(log.String(), "started") })
}

// ip runs commands of iproute2 in the network namespace of a process.
func (d *deployment) ip(pid int, commands ...string) {
	nodes.Pipe(d.t, strings.Join(commands, "\n")+"\n", "nsenter", "--net", "--target", fmt.Sprint(pid), "ip", "-batch", "-")
}

// attach gives a pod a new network namespace and address, and returns a process in that namespace.
func (d *deployment) attach(p *pod) (pid int) {
	holder := exec.Command("unshare", "--net", "sh", "-c", "echo $$; read end")
	in, inErr := holder.StdinPipe()
	out, outErr := holder.StdoutPipe()
	nodes.NoError(d.t, cmp.Or(inErr, outErr, holder.Start()))
	d.t.Cleanup(func() {
		in.Close()
		_ = holder.Wait()
	})
	_, err := fmt.Fscan(out, &pid)
	nodes.NoError(d.t, err)

	d.lastHost++
	p.ip = fmt.Sprint("192.0.2.", d.lastHost)
	port := fmt.Sprint("port", d.lastHost)
	d.ip(os.Getpid(), fmt.Sprintf("link add name %s type veth peer name wire netns %d", port, pid),
		"link set "+port+" master hub up")
	d.ip(pid, "link set lo up", "address add "+p.ip+"/24 dev wire", "link set wire up")

	var hosts []byte
	for _, p := range d.pods {
		if p.ip != "" {
			hosts = fmt.Appendf(hosts, "%s %s.%s.%s.svc.cluster.local\n", p.ip, p.name, d.service, namespace)
		}
	}
	nodes.WriteFile(d.t, d.hostsFile, hosts)
	nodes.NoError(d.t, d.dns.Process.Signal(syscall.SIGHUP))
	return pid
}

// start runs pods at new addresses, and waits until their liveness probes succeed.
func (d *deployment) start(pods ...*pod) {
	for _, p := range pods {
		replacements := []string{"$(POD)", p.name, "$(NAMESPACE)", namespace}
		for _, mount := range d.container.Mounts {
			replacements = append(replacements, "="+mount.Path, "="+p.volumes+mount.Path)
		}
		pid := d.attach(p)
		words := slices.Concat([]string{"nsenter", "--net", "--target", fmt.Sprint(pid), "env"}, p.env,
			[]string{nodes.Built().Daemon}, d.container.Args[1:])
		// The script ignores the arguments that Launch adds.
		script := "exec '" + strings.NewReplacer(replacements...).Replace(strings.Join(words, "' '")) + "'"
		p.Node = nodes.Launch(d.t, nodes.Options{
			Data: p.volumes + "/data", Root: d.files.Dir, Command: []string{"sh", "-c", script},
		})
	}
	for _, p := range pods {
		d.awaitProbe(p, d.container.Liveness, 200, "")
	}
}

// awaitProbe waits for a response with a status and a text.
func (d *deployment) awaitProbe(p *pod, check probe, status int, text string) {
	d.t.Helper()
	for _, port := range d.container.Ports {
		if port.Name == check.Get.Port {
			p.Admin = p.ip + ":" + port.Number
		}
	}
	nodes.Poll(d.t, fmt.Sprintf("%s of %s is %d with %q", check.Get.Path, p.name, status, text), func() bool {
		got, page := p.TryGet(check.Get.Path)
		return got == status && strings.Contains(page, text)
	})
}

func (d *deployment) awaitReady(pods ...*pod) {
	d.t.Helper()
	for _, p := range pods {
		if p.Name == "" {
			nodes.NoError(d.t, p.AwaitReady())
		}
		d.awaitProbe(p, d.container.Readiness, 200, "")
	}
}

// awaitUnready waits until a pod is live but not ready, for the given reason.
func (d *deployment) awaitUnready(p *pod, reason string) {
	d.t.Helper()
	d.awaitProbe(p, d.container.Readiness, 503, reason)
	d.awaitProbe(p, d.container.Liveness, 200, "")
}

func (d *deployment) kill(pods ...*pod) {
	for _, p := range pods {
		p.Signal(syscall.SIGKILL)
	}
	for _, p := range pods {
		p.Exit()
	}
}

// erase kills pods and removes their data.
func (d *deployment) erase(pods ...*pod) {
	d.kill(pods...)
	for _, p := range pods {
		nodes.NoError(d.t, os.RemoveAll(p.Data))
	}
}
