// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// faultCluster is a cluster under load to which one fault after another happens.
type faultCluster struct {
	*cluster
	network network
	random  *rand.Rand
	guests  *flow
	plain   *unlocked
}

// faults happen to a minority, and are over when they return.
var faults = map[string]func(*faultCluster, []*nodes.Node){
	"kill":      func(r *faultCluster, v []*nodes.Node) { r.goesOnWithout(v, r.kill(v)) },
	"freeze":    func(r *faultCluster, v []*nodes.Node) { r.goesOnWithout(v, freeze(v)) },
	"isolate":   func(r *faultCluster, v []*nodes.Node) { r.goesOnWithout(v, r.part(v, r.rest(v))) },
	"mute":      func(r *faultCluster, v []*nodes.Node) { r.goesOnWithout(v, r.block(v, r.rest(v))) },
	"deafen":    func(r *faultCluster, v []*nodes.Node) { r.goesOnWithout(v, r.block(r.rest(v), v)) },
	"terminate": (*faultCluster).terminate,
	"strand":    (*faultCluster).strand,
	"sever":     (*faultCluster).sever,
	// These end at any moment of the takeover.
	"bounce":  func(r *faultCluster, v []*nodes.Node) { r.briefly(r.kill(v)) },
	"stall":   func(r *faultCluster, v []*nodes.Node) { r.briefly(freeze(v)) },
	"flicker": func(r *faultCluster, v []*nodes.Node) { r.briefly(r.part(v, r.rest(v))) },
	// These take the quorum.
	"orphan":     func(r *faultCluster, v []*nodes.Node) { r.briefly(r.kill(r.rest(v))) },
	"blackout":   func(r *faultCluster, _ []*nodes.Node) { r.kill(r.rest(nil))() },
	"standstill": func(r *faultCluster, _ []*nodes.Node) { r.briefly(freeze(r.Nodes)) },
}

var roles = map[string]func(*faultCluster) *nodes.Node{
	"leader":    func(r *faultCluster) *nodes.Node { return r.Leader() },
	"owner":     func(r *faultCluster) *nodes.Node { return r.owner("guests") },
	"replica":   func(r *faultCluster) *nodes.Node { return pick(r, r.places("guests")[1:]) },
	"bystander": func(r *faultCluster) *nodes.Node { return pick(r, r.rest(r.places("guests")[:len(r.Nodes)/2+1])) },
	"writer":    func(r *faultCluster) *nodes.Node { return r.owner("plain") },
}

func TestFaultsOfThreeNodes(t *testing.T) {
	// req: T-011
	if testing.Short() {
		t.Skip("injects process faults")
	}
	endure(t, 3, "kill owner", "freeze owner", "isolate writer", "kill replica", "mute leader", "blackout owner")
}

func TestFaultsOfFiveNodes(t *testing.T) {
	if testing.Short() {
		t.Skip("injects process faults")
	}
	steps := []string{"strand owner writer", "terminate owner bystander"}
	if soak.On() { // TestFaultsOfThreeNodes and TestTwoOfFiveAreKilledAtOnce have these faults too
		steps = append(steps, "freeze leader replica", "kill owner replica")
	}
	endure(t, 5, steps...)
}

// endure takes steps, each a fault and the roles of its victims. A soak fills them up to 100 by chance; NERVIX_SEED repeats its choices.
// NERVIX_FAULTS gives other steps, with commas between, and shows the logs.
func endure(t *testing.T, size int, steps ...string) {
	t.Parallel()
	withNetwork(t, func(between network) {
		seed := soak.Seed(rand.Uint64())
		t.Logf("NERVIX_SEED=%d", seed)
		c := startCluster(t, size, between.Attach, func(_ int, o *nodes.Options) { o.Root = t.TempDir() })
		r := &faultCluster{c, between, rand.New(rand.NewPCG(seed, 0)), c.countingFlow("guests", 16), c.unlocked("plain")}
		if given := os.Getenv("NERVIX_FAULTS"); given != "" {
			steps = strings.Split(given, ",")
			defer func() { t.Log(c.logs()) }()
		}
		for len(steps) < soak.Count(1, 100) {
			step := pick(r, slices.Sorted(maps.Keys(faults)))
			for range size / 2 {
				step += " " + pick(r, slices.Sorted(maps.Keys(roles)))
			}
			steps = append(steps, step)
		}
		for _, step := range steps {
			if r.take(step); t.Failed() {
				return
			}
		}
		r.plain.complete()
		t.Logf("%d faults, %d lines, %d repeated, %d counted again", len(steps), len(r.guests.counts), r.guests.repeated, r.guests.recounted)
	})
}

func (r *faultCluster) take(step string) {
	r.heals()
	words := strings.Fields(step)
	var victims []*nodes.Node
	for _, role := range words[1:] {
		if n := roles[role](r); !slices.Contains(victims, n) {
			victims, step = append(victims, n), step+" "+n.Name
		}
	}
	r.t.Log(time.Now().UTC().Format("15:04:05.000"), step)
	faults[words[0]](r, victims)
	r.guests.settles()
	r.plain.acknowledges()
}

func pick[T any](r *faultCluster, among []T) T { return among[r.random.IntN(len(among))] }

func (r *faultCluster) rest(but []*nodes.Node) []*nodes.Node {
	return slices.DeleteFunc(slices.Clone(r.Nodes), func(n *nodes.Node) bool { return slices.Contains(but, n) })
}

// goesOnWithout wants the others to take changes and acknowledge lines, and ends the fault only then.
func (r *faultCluster) goesOnWithout(victims []*nodes.Node, end func()) {
	r.away = victims
	r.do("CREATE DOMAIN passing;\nDROP DOMAIN passing;")
	r.guests.settles()
	r.plain.acknowledges()
	end()
	r.away = nil
}

func (r *faultCluster) briefly(end func()) {
	time.Sleep(time.Duration(r.random.IntN(3500)) * time.Millisecond)
	end()
}

func signal(all []*nodes.Node, s syscall.Signal) {
	for _, n := range all {
		n.Signal(s)
	}
}

func freeze(victims []*nodes.Node) (thaw func()) {
	signal(victims, syscall.SIGSTOP)
	return func() { signal(victims, syscall.SIGCONT) }
}

func (r *faultCluster) kill(victims []*nodes.Node) (restart func()) {
	signal(victims, syscall.SIGKILL)
	for _, n := range victims {
		n.Exit()
	}
	return func() { r.restart(victims...) }
}

func (r *faultCluster) terminate(victims []*nodes.Node) {
	r.plain.excused.Store(math.MaxInt64)
	signal(victims, syscall.SIGTERM)
	for _, n := range victims {
		if code := n.Exit(); code != 0 {
			r.t.Fatalf("%s ended with %d", n.Name, code)
		}
	}
	r.plain.excused.Store(time.Now().UnixNano())
	r.goesOnWithout(victims, func() { r.restart(victims...) })
}

func (r *faultCluster) block(senders, receivers []*nodes.Node) (heal func()) {
	set := func(on bool) {
		for _, from := range senders {
			for _, to := range receivers {
				r.network.Block(slices.Index(r.Nodes, from)+1, slices.Index(r.Nodes, to)+1, on)
			}
		}
	}
	set(true)
	return func() { set(false) }
}

func (r *faultCluster) part(these, those []*nodes.Node) (heal func()) {
	forth, back := r.block(these, those), r.block(those, these)
	return func() { forth(); back() }
}

// sever parts the victims from one more node only, so that the others hear both sides.
func (r *faultCluster) sever(victims []*nodes.Node) {
	other := []*nodes.Node{pick(r, r.rest(victims))}
	r.goesOnWithout(slices.Concat(victims, other), r.part(victims, other))
}

var activity = regexp.MustCompile(`(?m)^nervix_(messages_total|guest_instances)\b.* [1-9]\S*$`)

// strand looks at the minority's side of a partition: a change ends within 30 s and has no effect, and no source, guest or sink runs.
func (r *faultCluster) strand(victims []*nodes.Node) {
	s := victims[0].Dial()
	defer s.Close()
	nodes.Eventually(r.t, "the metrics show what an owner runs", func() bool { return activity.MatchString(r.owner("guests").Get("/metrics")) })
	heal, began := r.part(victims, r.rest(victims)), time.Now()
	out, err := s.Try("CREATE DOMAIN stranded")
	if said := fmt.Sprint(out.Diagnostics, err); time.Since(began) > 30*time.Second || !regexp.MustCompile(`control\.un(available|certain)`).MatchString(said) {
		r.t.Errorf("a change on the minority's side ended after %v as %v: %s", time.Since(began), out.Disposition, said)
	}
	for _, n := range victims {
		if late := time.Unix(0, r.plain.writes()[slices.Index(r.Nodes, n)]).Sub(began); late > schedule.TimingFor(time.Second).Fence {
			r.t.Errorf("%s wrote %v after it was cut off", n.Name, late)
		}
		if status, _ := n.TryGet("/readyz"); status != 503 {
			r.t.Errorf("/readyz of %s is %d", n.Name, status)
		}
		if busy := activity.FindAllString(n.Get("/metrics"), -1); busy != nil {
			r.t.Errorf("%s still runs %v", n.Name, busy)
		}
	}
	r.goesOnWithout(victims, heal)
	r.heals()
	if out.Disposition == client.Failed {
		s.Do("CREATE DOMAIN stranded")
	} else {
		s.Do("CREATE IF NOT EXISTS DOMAIN stranded")
	}
	s.Do("DROP DOMAIN stranded")
}
