// SPDX-License-Identifier: Apache-2.0

package lanes

import (
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
)

// An Account sums up the time for which the tasks of one operator have run. Tasks do not wait for
// I/O, so that is their CPU time unless the machine is overloaded. It is safe for concurrent use.
type Account struct{ ns atomic.Int64 }

// Total returns the time of all finished tasks.
func (a *Account) Total() time.Duration { return time.Duration(a.ns.Load()) }

// Task returns a task that runs f and is charged to a.
func (a *Account) Task(f Func) Task { return chargedFunc{f, a} }

// A ChargedTask is a task whose running time the lane adds to an account.
type ChargedTask interface {
	Task
	Account() *Account
}

type chargedFunc struct {
	Func
	account *Account
}

func (f chargedFunc) Account() *Account { return f.account }

// runTask runs a task, and measures it if it has an account.
func (l *Lane) runTask(t Task) {
	charged, ok := t.(ChargedTask)
	if !ok {
		t.Run(l)
		return
	}
	account, began := charged.Account(), osclock.Mono()
	t.Run(l)
	account.ns.Add(int64(osclock.Mono().Sub(began)))
}
