// SPDX-License-Identifier: Apache-2.0

package model

import (
	"time"
)

// Partitioned output costs an fsync, a file or a request for each partition in each flush or commit.
// Its defaults make these steps large enough that thousands of partitions get several rows each.

// partitionedCommit is the COMMIT EACH of Parquet files, which otherwise commit at each flush.
const partitionedCommit = 10 * time.Second

// partitionedLinger batches rows that arrive faster than 10,000 a second. A sender that waits for
// each acknowledgement gets no further delay.
var partitionedLinger = Linger{Max: 100 * time.Millisecond, PerRow: 100 * time.Microsecond, MaxBytes: 16 << 20}
