// SPDX-License-Identifier: Apache-2.0

package model

import "github.com/nervix-go/nervix/host/kernel/ident"

// setExpirySources sets Feed.ExpirySources and Feed.ExpiryRelays to what lies upstream of each stateful
// operator. A materialized relay also gets what lies upstream of the operators that read its entries.
func (a *flowAnalysis) setExpirySources(stateful []*Node, feeds Feeds) {
	addInputs := func(feed *Feed, n *Node) {
		for _, in := range n.Inputs {
			feed.ExpiryRelays[in.Relay.Ref.Name] = true
		}
	}
	add := func(feed *Feed, consumer *Node) {
		addInputs(feed, consumer)
		for ref := range a.into(consumer).above {
			n := a.graph.Node(ref.Kind, ref.Name)
			addInputs(feed, n)
			if n.Ref.Kind == ident.KindIngestor && !feed.ExpirySources[n.Ref] {
				feed.ExpirySources[n.Ref] = false
			}
		}
	}
	for _, n := range stateful {
		feed := feeds.At(n.Ref)
		feed.ExpirySources, feed.ExpiryRelays = make(map[ident.Ref]bool), make(map[ident.Name]bool)
		add(feed, n)
	}
	for _, reader := range a.indexed {
		for _, d := range reader.Dependencies {
			relay := feeds.At(d.Relay.Ref)
			if relay == nil {
				continue
			}
			add(relay, reader)
			if d.Absent == AbsentWait {
				markWaiting(feeds, relay, a.into(reader).above)
			}
		}
	}
}

// markWaiting marks the sources whose rows wait for entries of a relay, in the operators that store rows
// on their way to that relay. Waiting rows can stall their source. If that stopped the timers of such an
// operator, it would never emit the entries that they wait for.
func markWaiting(feeds Feeds, relay *Feed, waiting map[ident.Ref]bool) {
	for ref := range relay.Above {
		if feed := feeds.At(ref); feed != nil && feed.Stores {
			for source := range feed.ExpirySources {
				feed.ExpirySources[source] = feed.ExpirySources[source] || waiting[source]
			}
		}
	}
}
