// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"net"
	"os"

	"github.com/spf13/pflag"

	"github.com/nervix-go/nervix/internal/local"
)

// checkNodeFlags validates the flags that a node would use only after it has opened its data
// directory, so that a mistake changes nothing there. It skips flags that were not given.
func checkNodeFlags(flags *pflag.FlagSet) error {
	given := func(name string) string {
		if !flags.Changed(name) {
			return ""
		}
		return flags.Lookup(name).Value.String()
	}
	for _, name := range []string{"session-listen", "link-listen", "http-listen", "https-listen", "admin-listen"} {
		if err := checkListenAddress(name, given(name)); err != nil {
			return err
		}
	}
	if console := given("console-listen"); console != consoleOff {
		if err := checkListenAddress("console-listen", console); err != nil {
			return err
		}
	}
	for _, name := range []string{"secrets", "connectors"} {
		if info, err := os.Stat(given(name)); err == nil && !info.IsDir() {
			return usage(fmt.Sprintf("--%s %s is not a directory", name, given(name)))
		}
	}
	// Released versions start without these paths, so a missing one is not an error.
	for _, name := range []string{"secrets", "connectors", "onnx-library"} {
		_, err := os.Stat(given(name))
		if given(name) != "" && os.IsNotExist(err) && !flags.Changed(local.KeepFlag) {
			fmt.Fprintf(stderr, "warning: --%s %s does not exist\n", name, given(name))
		}
	}
	return nil
}

// checkListenAddress returns an error unless address is empty, or a port on an address of this machine.
func checkListenAddress(flag, address string) error {
	if address == "" {
		return nil
	}
	host, port, err := net.SplitHostPort(address)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	if err != nil {
		return usage(fmt.Sprintf("--%s %q: write HOST:PORT, with a port from 0 to 65535", flag, address))
	}
	// This is not a usage error: the network may still be starting, and a supervisor should retry.
	socket, err := net.ListenPacket("udp", net.JoinHostPort(host, "0"))
	if err != nil {
		return fmt.Errorf("--%s %s is not an address of this machine: %w", flag, address, err)
	}
	return socket.Close()
}
