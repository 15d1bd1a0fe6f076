// SPDX-License-Identifier: Apache-2.0

package store

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/query"
)

const (
	// prefetchedPages is the number of pages that may wait for the reader of a scan.
	prefetchedPages = 2
	// maxPrefetchedPageBytes exceeds the size of any page without a wide row.
	maxPrefetchedPageBytes = pageBytes + 2*wideRowBytes
)

// prefetchers counts those of the process. More than one for each core would gain nothing, and those of idle cursors
// would only hold memory.
var prefetchers atomic.Int64

// errPrefetchEnded follows the last page of a prefetcher.
var errPrefetchEnded = errors.New("the prefetcher has ended")

// A prefetcher reads the pages of a large scan on its own goroutine, while the query works on the earlier ones.
// Decoding takes about half the time of a grouping or join, so the two keep two cores busy.
//
// Pages and errors arrive in the order in which the scan would have read them. The prefetcher ends after the last
// page or an error. It ends early after a wide row, or once the node has no memory to spare. The scan then
// takes the waiting pages, calls stop, and reads the rest itself.
//
// If a page needs memory that is not free, the prefetcher pauses until the scan asks for that page. So an idle cursor
// never waits in the node's queue, where it would time out and delay others.
type prefetcher struct {
	// account covers the waiting pages, and the one that the scan has taken last, whose size is takenBytes.
	account    *memaccount.Account
	takenBytes int64

	results chan prefetchResult
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// A prefetchResult is a page, an error or a pause. The scan ends a pause by closing resume.
type prefetchResult struct {
	page page
	// bytes is reserved for the page.
	bytes  int64
	err    error
	resume chan struct{}
}

// startPrefetcher calls read on a new goroutine. taken is the page that the scan has. It returns nil if there is no
// spare core or memory. Otherwise the caller must call stop.
func startPrefetcher(scan *memaccount.Account, taken page, read func(context.Context) (page, error)) *prefetcher {
	cores := int64(runtime.GOMAXPROCS(0))
	if cores == 1 {
		return nil
	}
	f := &prefetcher{account: scan.Open(), takenBytes: taken.bytes(), results: make(chan prefetchResult, prefetchedPages)}
	// A cursor outlives the statement that fetches from it, so the context of that statement does not apply.
	ctx := memaccount.WithBeforeWait(memaccount.NewContext(context.Background(), f.account), f.pause)
	ctx, f.cancel = context.WithCancel(ctx)
	count := prefetchers.Add(1)
	if count > cores || !f.reserve(f.takenBytes) {
		f.stop()
		return nil
	}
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
		bytes := p.bytes()
		if p.last || !f.reserve(bytes) {
			f.send(ctx, prefetchResult{page: p}) // the scan accounts for the page that it has read last
			break
		}
		f.send(ctx, prefetchResult{page: p, bytes: bytes})
	}
	return nil
}

// reserve accounts for a page while the next is read, or reports that it should not be kept that long.
func (f *prefetcher) reserve(bytes int64) bool {
	return bytes <= maxPrefetchedPageBytes && !f.account.Constrained() && f.account.TryReserveSpare(bytes)
}

// pause returns once the scan waits for the page that is being read.
func (f *prefetcher) pause(ctx context.Context) error {
	resume := make(chan struct{})
	f.send(ctx, prefetchResult{resume: resume})
	select {
	case <-resume:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (f *prefetcher) send(ctx context.Context, result prefetchResult) {
	select {
	case f.results <- result:
	case <-ctx.Done():
	}
}

// next waits for a page. It fails with the error of the scan, the cause of ctx, or errPrefetchEnded.
func (f *prefetcher) next(ctx context.Context) (page, error) {
	for {
		select {
		case result, open := <-f.results:
			if !open {
				return page{}, errPrefetchEnded
			}
			if result.resume == nil {
				f.account.Release(f.takenBytes)
				f.takenBytes = result.bytes
				return result.page, result.err
			}
			close(result.resume)
		case <-ctx.Done():
			return page{}, context.Cause(ctx)
		}
	}
}

// stop interrupts the goroutine, waits for it, and discards the waiting pages. It must be called once.
func (f *prefetcher) stop() {
	f.cancel()
	f.running.Wait()
	f.account.Close()
	prefetchers.Add(-1)
}
