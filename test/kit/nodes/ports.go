// SPDX-License-Identifier: Apache-2.0

package nodes

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/nervix-go/nervix/host/storage/datadir"
)

// Reserved ports lie above those of tools/servers.sh and of the archived clusters in test/state/released,
// and below the kernel's ephemeral range.
const firstReservedPort, reservedPorts = 28000, 4700

// ReservePort returns a TCP and UDP port that stays available until the test ends. A port that the
// kernel chooses can go to any client while its server restarts.
func ReservePort(t testing.TB) int {
	t.Helper()
	for range reservedPorts {
		port := firstReservedPort + rand.IntN(reservedPorts)
		// An abstract socket serves as a lock between test processes, and ends with its process.
		lock, err := net.Listen("unix", fmt.Sprint("@nervix-test-port-", port))
		if err != nil {
			continue
		}
		t.Cleanup(func() { lock.Close() })
		if portIsFree(port) {
			return port
		}
	}
	t.Fatal("no port is free")
	return 0
}

// portIsFree reports whether a port can be bound for TCP and for UDP.
func portIsFree(port int) bool {
	// A child that another test forked now would keep the probe open until its exec.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	for _, kind := range []int{syscall.SOCK_STREAM, syscall.SOCK_DGRAM} {
		probe, err := syscall.Socket(syscall.AF_INET, kind, 0)
		if err != nil {
			return false
		}
		err = syscall.Bind(probe, &syscall.SockaddrInet4{Port: port})
		_ = syscall.Close(probe)
		if err != nil {
			return false
		}
	}
	return true
}

// reserveListeners returns flags that assign reserved ports to the listeners that ask for any port.
// It omits those for which the data directory has an address on the same host, which the node reuses.
func reserveListeners(t testing.TB, data string, arguments []string) (flags []string) {
	t.Helper()
	kept, _ := datadir.ReadAddresses(data) // the node reports a damaged directory
	listeners := map[string]string{"--session-listen": kept.Session}
	if slices.Contains(arguments, "--keep-addresses") {
		listeners["--link-listen"] = kept.Link
		listeners["--http-listen"] = kept.HTTP
		listeners["--admin-listen"] = kept.Admin
		listeners["--console-listen"] = kept.Console
		listeners["--postgres-listen"] = kept.Postgres
	}
	for flag, stored := range listeners {
		host, anyPort := strings.CutSuffix(flagValue(arguments, flag), ":0")
		if anyPort && !strings.HasPrefix(stored, host+":") {
			flags = append(flags, fmt.Sprintf("%s=%s:%d", flag, host, ReservePort(t)))
		}
	}
	return flags
}

// flagValue returns the last value of a flag, or "".
func flagValue(arguments []string, flag string) string {
	for i, argument := range slices.Backward(arguments) {
		if value, ok := strings.CutPrefix(argument, flag+"="); ok {
			return value
		}
		if argument == flag && i+1 < len(arguments) {
			return arguments[i+1]
		}
	}
	return ""
}
