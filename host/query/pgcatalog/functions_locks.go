// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"context"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/query/advisory"
)

// Locks are the advisory locks of a session. See advisory.Session for the methods.
type Locks interface {
	Acquire(context.Context, advisory.Lock, advisory.Options) (granted bool, _ error)
	Unlock(advisory.Lock) bool
	UnlockAll()
}

func addLockFunctions(t *functionTable) {
	for suffix, shared := range map[string]bool{"": false, "_shared": true} {
		for _, parameters := range []string{"(int8)", "(int4, int4)"} {
			for name, inTransaction := range map[string]bool{"advisory_lock": false, "advisory_xact_lock": true} {
				t.addEffect("pg_"+name+suffix+parameters+" void", func(c *call) value {
					c.acquire(shared, advisory.Options{InTransaction: inTransaction})
					return ""
				})
				t.addEffect("pg_try_"+name+suffix+parameters+" bool", func(c *call) value {
					return c.acquire(shared, advisory.Options{InTransaction: inTransaction, Try: true})
				})
			}
			t.addEffect("pg_advisory_unlock"+suffix+parameters+" bool", func(c *call) value {
				return c.locks().Unlock(c.namedLock(shared))
			})
		}
	}
	t.add("hashtext(text) int4", func(c *call) value { return int64(int32(hashText(c.text(0), 0))) })
	t.add("hashtextextended(text, int8) int8", func(c *call) value {
		return int64(hashText(c.text(0), uint64(c.int(1))))
	})
	t.addEffect("pg_advisory_unlock_all() void", func(c *call) value {
		c.locks().UnlockAll()
		return ""
	})
}

func (c *call) locks() Locks {
	if c.session.Locks == nil {
		fail(fault.SQLUnsupported, "advisory locks work only on the PostgreSQL port")
	}
	return c.session.Locks
}

// namedLock returns the lock that the arguments name.
func (c *call) namedLock(shared bool) advisory.Lock {
	key := advisory.Key{Database: c.session.Database, ID: c.int(0)}
	if len(c.args) == 2 {
		key.ID, key.IsPair = c.int(0)<<32|int64(uint32(c.int(1))), true
	}
	return advisory.Lock{Key: key, Shared: shared}
}

func (c *call) acquire(shared bool, options advisory.Options) bool {
	granted, err := c.locks().Acquire(c.ctx, c.namedLock(shared), options)
	abortOn(err)
	return granted
}
