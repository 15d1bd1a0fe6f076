// SPDX-License-Identifier: Apache-2.0

package engine

// View is a range of guest memory. It is valid until the next call into its instance, which may
// move or overwrite it; later use panics. With the poison tag, the bytes are a copy that is
// then poisoned, so that retained slices are detected too.
type View struct {
	inst *Instance
	turn uint64
	at   uint32
	data []byte
}

// Len is the number of bytes.
func (v View) Len() int { return len(v.data) }

// At is the guest's address of the first byte.
func (v View) At() uint32 { return v.at }

// Bytes returns the range. The slice is valid until the next call into the instance.
func (v View) Bytes() []byte {
	if v.inst != nil && v.turn != v.inst.turn {
		panic("wasm/engine: a view of guest memory was used after the next guest call")
	}
	return v.data
}

func (i *Instance) view(at uint32, data []byte) View {
	if len(data) == 0 {
		return View{at: at}
	}
	return View{inst: i, turn: i.turn, at: at, data: i.loans.lend(data)}
}
