// SPDX-License-Identifier: Apache-2.0

package arrowipc

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

func invalid(detail string) error {
	return fault.New(fault.ArrowInvalid, "arrowipc.Decode", ident.Ref{}, detail, nil)
}

func refused(detail string) error {
	return fault.New(fault.ArrowUnsupported, "arrowipc", ident.Ref{}, detail, nil)
}
