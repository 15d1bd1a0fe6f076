// SPDX-License-Identifier: Apache-2.0

package main

import "fmt"

// listen serves the endpoints of the program, if it reads from any, and prints their addresses.
func (r *fileRun) listen() error {
	if !r.node.HasEndpoints() {
		return nil
	}
	if err := r.node.CheckEndpoints(); err != nil {
		return usage(err.Error())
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
	fmt.Fprintf(stderr, "nervixd: serving endpoints at%s (press Ctrl-C to stop)\n", addresses)
	return nil
}
