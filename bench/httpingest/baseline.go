// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"
)

type event struct {
	ID       int64     `json:"id"`
	Customer string    `json:"customer"`
	Amount   float64   `json:"amount"`
	Paid     bool      `json:"paid"`
	At       time.Time `json:"at"`
	Note     string    `json:"note"`
}

// serveBaseline does the work of the pipeline as a hand-written Go server would.
func serveBaseline() error {
	file := must(os.OpenFile("out.ndjson", os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644))
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	fmt.Fprintf(os.Stderr, "http=%s\n", listener.Addr())
	return http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var out bytes.Buffer
		decoder, encoder := json.NewDecoder(r.Body), json.NewEncoder(&out)
		for {
			var e event
			if err := decoder.Decode(&e); err == io.EOF {
				break
			} else if err != nil {
				http.Error(w, err.Error(), http.StatusBadRequest)
				return
			}
			if e.Paid {
				e.Customer = strings.ToUpper(e.Customer)
				must(0, encoder.Encode(&e))
			}
		}
		must(file.Write(out.Bytes()))
		must(0, file.Sync())
	}))
}
