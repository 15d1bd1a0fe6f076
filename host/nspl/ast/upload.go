// SPDX-License-Identifier: Apache-2.0

package ast

// Upload is `UPLOAD RESOURCE name VERSION 'directory'`. The directory lies on the client's machine, so the client executes the statement: it
// sends the files, and the number of the new version comes back.
type Upload struct {
	Node
	Resource  Ident
	Directory Text
	// Checksum names the files that the directory must hold; nil takes any.
	Checksum *Text
}

func (*Upload) statement() {}
