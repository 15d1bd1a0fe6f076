// SPDX-License-Identifier: Apache-2.0

package csvcodec

// tolerate reports whether the invalid value that d.bad describes becomes null. It never does in a row of
// the wrong shape, whose other values may be in the wrong columns too. d.bad then describes that shape.
func (d *decoder) tolerate(f *field, row []byte) bool {
	why := d.bad
	if !d.invalid.Any() { // otherwise the shape has been checked
		d.explain(row)
	}
	return d.bad == why && f.op > opUnnamed && d.invalid.Tolerate(f.column, why)
}
