// SPDX-License-Identifier: Apache-2.0

package store

import (
	"context"
	"runtime"
	"sync"

	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/query"
)

const (
	// prefetchedPages is the number of pages that may wait for the reader of a scan.
	prefetchedPages = 2
	// maxPrefetchedPageBytes exceeds the size of any page without a wide row.
	maxPrefetchedPageBytes = pageBytes + 2*wideRowBytes
	// prefetchBytes covers the waiting pages, and the one that the reader has. The scan accounts for the newest.
	prefetchBytes = (prefetchedPages + 1) * maxPrefetchedPageBytes
)

// A prefetcher reads the pages of a large scan on its own goroutine, while the query works on the earlier ones.
// Decoding takes about half the time of a grouping or join, so the two keep two cores busy.
//
// Pages and errors arrive in the order in which the scan would have read them. The prefetcher ends after the last
// page or an error. It ends early after a wide row, or once the node has refused its session memory. The scan then
// takes the waiting pages, calls stop, and reads the rest itself.
type prefetcher struct {
	account *memaccount.Account
	results chan prefetchResult
	cancel  context.CancelFunc
	running sync.WaitGroup
}

type prefetchResult struct {
	page page
	err  error
}

// startPrefetcher calls read on a new goroutine. It returns nil if there is no spare core or memory. Otherwise the
// caller must call stop.
func startPrefetcher(scan *memaccount.Account, read func(context.Context) (page, error)) *prefetcher {
	if runtime.GOMAXPROCS(0) == 1 || scan.Constrained() {
		return nil
	}
	account := scan.Open()
	if !account.TryReserveSpare(prefetchBytes) {
		account.Close()
		return nil
	}

	// A cursor outlives the statement that fetches from it, so the context of that statement does not apply.
	ctx, cancel := context.WithCancel(memaccount.NewContext(context.Background(), account))
	f := &prefetcher{account: account, results: make(chan prefetchResult, prefetchedPages), cancel: cancel}
	f.running.Go(func() {
		defer close(f.results)
		if err := f.run(ctx, read); err != nil {
			f.send(ctx, prefetchResult{err: err})
		}
	})
	return f
}

func (f *prefetcher) run(ctx context.Context, read func(context.Context) (page, error)) (err error) {
	defer query.RecoverPanic(&err)
	for ctx.Err() == nil {
		p, err := read(ctx)
		if err != nil {
			return err
		}
		ends := p.last || p.bytes() > maxPrefetchedPageBytes || f.account.Constrained()
		f.send(ctx, prefetchResult{page: p})
		if ends {
			break
		}
	}
	return nil
}

func (f *prefetcher) send(ctx context.Context, result prefetchResult) {
	select {
	case f.results <- result:
	case <-ctx.Done():
	}
}

// next waits for a page. ok is false after an error, and once the prefetcher has ended.
func (f *prefetcher) next(ctx context.Context) (p page, ok bool, err error) {
	select {
	case result, open := <-f.results:
		return result.page, open && result.err == nil, result.err
	case <-ctx.Done():
		return page{}, false, context.Cause(ctx)
	}
}

// stop interrupts the goroutine, waits for it, and discards the waiting pages.
func (f *prefetcher) stop() {
	f.cancel()
	f.running.Wait()
	f.account.Close()
}
