// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package fileconn

import "os"

// unwritten would say that nobody has the file open for writing; this system does not tell.
func unwritten(*os.File) bool { return false }

// beingWritten would report a known writer; this system does not tell.
func beingWritten(*os.File) bool { return false }

// birth would be when the file was made, in ns of UTC; 0 says that it is not known.
func birth(*os.File) int64 { return 0 }

// pastHole would be the first offset from this one on that the file has data for; here holes are read.
func pastHole(_ *os.File, offset int64) int64 { return offset }
