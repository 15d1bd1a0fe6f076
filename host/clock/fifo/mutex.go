// SPDX-License-Identifier: Apache-2.0

// Package fifo provides a mutex for sections that wait for I/O or timers.
package fifo

import "sync"

// Mutex is granted in the order of the calls to Lock. The zero value is unlocked.
//
// Unlike with sync.Mutex, the virtual time of testing/synctest advances while a goroutine waits for
// it. A simulation would hang if the holder of a contended sync.Mutex waited for a timer.
type Mutex struct {
	init sync.Once
	held chan struct{}
}

// Lock waits until the mutex is free, and takes it.
func (m *Mutex) Lock() {
	m.init.Do(func() { m.held = make(chan struct{}, 1) })
	m.held <- struct{}{}
}

// TryLock takes the mutex if it is free, and reports whether it did.
func (m *Mutex) TryLock() bool {
	m.init.Do(func() { m.held = make(chan struct{}, 1) })
	select {
	case m.held <- struct{}{}:
		return true
	default:
		return false
	}
}

// Unlock releases the mutex. It panics if the mutex is not locked.
func (m *Mutex) Unlock() {
	select {
	case <-m.held:
	default:
		panic("fifo: unlock of an unlocked mutex")
	}
}
