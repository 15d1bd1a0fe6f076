// SPDX-License-Identifier: Apache-2.0

package fileconn_test

import (
	"slices"
	"testing"
)

// elsewhere gives an identity as another machine made it of the same bytes.
func elsewhere(identity []byte, change func(id []byte)) []byte {
	id := slices.Clone(identity)
	change(id)
	return id
}

var otherMachines = map[string]func(id []byte){
	"device":          func(id []byte) { id[3]++ },
	"inode and birth": func(id []byte) { id[13]++; id[52]++ },
	"no birth":        func(id []byte) { id[3]++; clear(id[52:60]) },
}

// During the takeover one file grows and one is rotated.
func TestPatternGoesOnAtAnotherNode(t *testing.T) {
	for name, change := range otherMachines {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.write("a.log", "a1\n")
			w.write("b.log", "b1\n")
			k := w.keep(w.followPlan("*.log"))
			k.took("a1", "b1")
			move := func() {
				for number, p := range k.stored {
					if p.Name != "" {
						p.Identity = elsewhere(p.Identity, change)
						k.stored[number] = p
					}
				}
			}
			k.away(func() {
				move()
				w.grow("b.log", "b2\n")
			})
			k.took("b2")
			k.away(func() {
				move()
				w.grow("a.log", "a2\n")
				w.rename("a.log", "a.log.1")
				w.write("a.log", "a3\n")
			})
			k.took("a2", "a3")
		})
	}
}

func TestFollowGoesOnAtAnotherNode(t *testing.T) {
	for name, change := range otherMachines {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.write("a", "1\n")
			f := w.follow("a")
			f.took("1")
			f.kill()
			f.plan.Identity = elsewhere(f.plan.Identity, change)
			w.grow("a", "2\n")
			f.open()
			f.took("2")
			f.kill()
			f.plan.Identity = elsewhere(f.plan.Identity, change)
			w.grow("a", "3\n")
			w.rename("a", "a.1")
			w.write("a", "4\n")
			f.open()
			f.quietTurn("3")
			f.took("4")
		})
	}
}
