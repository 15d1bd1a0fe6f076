// SPDX-License-Identifier: Apache-2.0

package write

import (
	"cmp"
	"hash/fnv"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry"
)

// maxMigrationReserve limits how long writers wait for a failed migration that may never be repeated.
const maxMigrationReserve = 10 * time.Second

// A Fence lists the writable tables that a transaction has read and is about to drop, rename or redefine.
// A commit with it fails if one of them was written since. Otherwise they take no writes until the holder
// has ended. The zero value is empty.
type Fence struct {
	holder ident.Reference
	reads  Reads
	// sequences passes the counters of those tables to their copies.
	sequences []writelog.SequenceChange
}

// NewFence returns the fence for some relations that holder, a transaction of the control plane,
// replaces. d is the newest revision of their domain.
func (tx *Transaction) NewFence(d *registry.Domain, holder ident.Reference, replaced Reads) (Fence, error) {
	f := Fence{holder: holder, sequences: tx.sequenceTransfers()}
	for _, r := range replaced {
		stayedStopped := r.domain.Status != registry.Running && d.Status != registry.Running &&
			r.domain.Generation == d.Generation
		switch {
		case ast.AsWritableTable(r.definition) == nil || stayedStopped:
		case r.epoch == 0:
			return Fence{}, query.NewError(fault.TransactionActive,
				"this transaction cannot drop or rename TABLE "+string(r.Name())+", because it has read it without an epoch",
				"run the transaction again, in a running domain and without SET consistency = eventual")
		default:
			f.reads = append(f.reads, r)
		}
	}
	return f, nil
}

// Empty reports whether the fence has no table.
func (f Fence) Empty() bool { return len(f.reads) == 0 }

// Holder returns the transaction of the control plane that a fence belongs to, unless the fence is Empty.
func (f Fence) Holder() ident.Reference { return f.holder }

// addTo adds the fence to a request for the write log of d.
func (f Fence) addTo(request *writelog.Transaction, d *registry.Domain) error {
	if f.Empty() {
		return nil
	}
	var retry uint64
	for _, r := range f.reads {
		if !sameLog(r.domain, d) {
			return errTableChanged(r.Name())
		}
		logged := model.LoggedTableOf(ast.AsWritableTable(r.definition))
		i := slices.IndexFunc(request.Tables, func(w writelog.TableWrites) bool { return w.Table.ID == logged.ID })
		if i < 0 {
			i = len(request.Tables)
			request.Tables = append(request.Tables, writelog.TableWrites{Table: logged, Name: r.Name()})
		}
		request.Tables[i].Copied = min(r.epoch, cmp.Or(request.Tables[i].Copied, r.epoch))

		hash := fnv.New64a()
		_, _ = hash.Write([]byte(logged.ID)) // it never fails
		retry ^= hash.Sum64()
	}

	// A migration would never win against a steady writer, so it reserves the tables if it loses. Its
	// next attempt may come from another session. The ID therefore depends only on the tables.
	took := osclock.Mono().Sub(f.reads[0].at)
	request.Fence = f.holder
	request.Sequences = slices.Concat(f.sequences, request.Sequences) // a restart of the copy wins
	request.Retry = retry | 1
	request.Reserve = min(2*(took+reserveMargin), maxMigrationReserve)
	return nil
}
