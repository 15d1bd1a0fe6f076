// SPDX-License-Identifier: Apache-2.0

package descriptor

// releasedFile are the terms of FILE in 10f396b. Stored clients lean on them, so they never change.
const releasedFile = `{"kind":"file",
"client":[{"name":"root","type":"path","required":true},{"name":"max_line_bytes","type":"uint","default":"16777216"}],
"source":{"options":[{"name":"path","type":"path","required":true},{"name":"follow","type":"bool","default":"false"}],
 "metadata":[{"name":"path","type":"STRING"},{"name":"line","type":"I64"},{"name":"offset","type":"I64"}],"finite":true},
"sink":{"options":[{"name":"path","type":"path","required":true}],"target":["root","path"]}}`

// MaxLineBytes is the option of connectors that read lines. Its Max is the longest payload, less room in the frame for what goes with it.
var MaxLineBytes = Option{Name: "max_line_bytes", Type: TypeUint, Default: "16777216", Min: 1, Max: 63 << 20, Unit: "bytes", Help: "a longer line is a decode failure"}

// File describes the FILE connector. It stands here so that texts can be checked without a node.
func File() Descriptor {
	path := Option{Name: Path, Type: TypePath, Required: true, Help: "relative to the client's root"}
	return Descriptor{
		Kind:     "file",
		Protocol: Range{Min: 1, Max: 1},
		Builtin:  true,
		Traits: &Traits{
			Replayable: true, Reads: "{path}", LineColumn: "line", SharesFiles: true, LocalSink: true, Describes: true,
		},
		Client: []Option{
			{
				Name: Root, Type: TypePath, Required: true,
				Help: "directory at or below the node's file root: absolute, or relative to it",
			},
			MaxLineBytes,
		},
		Source: &Source{
			Options: []Option{
				path,
				{Name: "whole", Type: TypeBool, Default: "false", Help: "a file is one payload, of at most max_line_bytes"},
				{
					Name: Follow, Type: TypeBool, Default: "false",
					Help: "wait for the file to grow, and continue with the new file after rotation",
				},
			},
			Metadata: []Column{{Name: "path", Type: ColumnString}, {Name: "line", Type: ColumnI64}, {Name: "offset", Type: ColumnI64}},
			Position: []string{"start", "offset", "line"},
			// Several records can share a line, as the parts of a large array do, but not an offset.
			Sequence: "offset",
			Finite:   true,
			Blocking: true,
		},
		Sink: &Sink{
			Options: append([]Option{path}, PartitionOptions()...), Lines: true, Target: []string{Root, Path}, Tokens: true,
		},
	}
}

// InheritFile gives a program in the place of FILE the rules that hosts applied to it before descriptors could state them.
func (d *Descriptor) InheritFile() {
	if d.Kind != "file" {
		return
	}
	if d.Source != nil {
		d.Source.Finite = true
	}
	if sink, _ := d.Side(true); sink.File {
		d.Sink.Target = []string{Root, Path}
	}
}
