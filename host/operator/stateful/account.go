// SPDX-License-Identifier: Apache-2.0

package stateful

import "github.com/nervix-go/nervix/host/flow/lanes"

// Account implements lanes.ChargedTask.
func (u *unit) Account() *lanes.Account { return u.op.Node().Account() }

// Account implements lanes.ChargedTask.
func (w *wakeup) Account() *lanes.Account { return (*unit)(w).Account() }

// Account implements lanes.ChargedTask.
func (w *regionWakeup) Account() *lanes.Account { return (*unit)(w).Account() }
