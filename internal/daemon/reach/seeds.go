// SPDX-License-Identifier: Apache-2.0

package reach

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// defaultLinkPort is the port of a seed if neither it nor this node names one.
const defaultLinkPort = "47392"

// ParseSeeds converts the value of --seeds to HOST:PORT addresses. A seed without a port gets that
// of listen, the value of --link-listen.
func ParseSeeds(list []string, listen string) ([]string, error) {
	_, ownPort, _ := net.SplitHostPort(listen)
	if ownPort == "0" {
		ownPort = defaultLinkPort
	}
	var addresses []string
	for _, text := range list {
		seed, err := parseAdvertised(strings.TrimSpace(text))
		if err != nil {
			return nil, fmt.Errorf("--seeds %q: %v; write HOST or HOST:PORT, separated by commas", text, err)
		}
		port := ownPort
		if seed.Port != 0 {
			port = strconv.Itoa(int(seed.Port))
		}
		address := net.JoinHostPort(strings.ToLower(seed.Host), port)
		if slices.Contains(addresses, address) {
			return nil, fmt.Errorf("--seeds lists %s twice", address)
		}
		addresses = append(addresses, address)
	}
	return addresses, nil
}
