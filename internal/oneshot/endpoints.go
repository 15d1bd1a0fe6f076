// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"fmt"

	"github.com/nervix-go/nervix/internal/process"
)

// listen serves the endpoints, and then reports the run as ready.
func (r *fileRun) listen() error {
	if err := r.listenEndpoints(); err != nil {
		return err
	}
	if admin := r.node.MarkStarted(); admin != nil {
		fmt.Fprintf(process.Stderr, "nervixd: serving health and metrics at admin=%s\n", admin)
	}
	return nil
}

// listenEndpoints serves the endpoints of the program, if it reads from any, and prints their addresses.
func (r *fileRun) listenEndpoints() error {
	if !r.node.HasEndpoints() {
		return nil
	}
	if err := r.node.CheckEndpoints(); err != nil {
		return process.Usage(err.Error())
	}
	at, err := r.node.ListenEndpoints()
	if err != nil {
		return err
	}
	var addresses string
	if at.HTTP != nil {
		addresses += " http=" + at.HTTP.String()
	}
	if at.HTTPS != nil {
		addresses += " https=" + at.HTTPS.String()
	}
	fmt.Fprintf(process.Stderr, "nervixd: serving endpoints at%s (press Ctrl-C to stop)\n", addresses)
	return nil
}
