// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"github.com/nervix-go/nervix/host/operator/runtime"
)

func (in *Ingestor) Busy() bool { return in.Activity().Has(runtime.Busy) }

// SetLosses replaces Config.Losses before Start.
func (in *Ingestor) SetLosses(r runtime.LossRecorder) { in.instances[0].config.Losses = r }
