// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"bytes"

	"github.com/klauspost/compress/s2"

	"github.com/nervix-go/nervix/wasm/protocol"
)

// ImageStore is a Store whose memory and globals can be read and replaced between calls.
type ImageStore interface {
	// Memory returns the exported memory, which is valid until the next Run, Grow or Close.
	Memory() []byte
	// Grow adds pages to that memory, within the limits that apply to the guest.
	Grow(pages uint64, res *Result)
	// Global and SetGlobal access the bits of an exported global, which must be a mutable number.
	Global(name string) uint64
	SetGlobal(name string, bits uint64)
}

// An image has all that a guest can change. Each block of memory is compressed with S2, or is empty
// if it has only zeros.
//
//	image = global* pages block:bytes*
const imageBlockBytes = 4096

var zeroBlock [imageBlockBytes]byte

func (i *Instance) imageStore() (_ ImageStore, ok bool) {
	store, ok := i.store.(ImageStore)
	return store, ok && i.mod.hasImages
}

func appendImage(dst []byte, store ImageStore, globals []string) []byte {
	for _, name := range globals {
		dst = appendNumbers(dst, store.Global(name))
	}
	memory := store.Memory()
	dst = appendNumbers(dst, uint64(len(memory)/pageBytes))
	scratch := make([]byte, s2.MaxEncodedLen(imageBlockBytes))
	for ; len(memory) > 0; memory = memory[imageBlockBytes:] {
		var encoded []byte
		if block := memory[:imageBlockBytes]; !bytes.Equal(block, zeroBlock[:]) {
			//lint:ignore SA1019 S2 is the stored format of images.
			encoded = s2.Encode(scratch, block)
		}
		dst = appendNumbers(dst, uint64(len(encoded)))
		dst = append(dst, encoded...)
	}
	return dst
}

// loadImage overwrites a new instance with the image at the start of r.
func (i *Instance) loadImage(r *reader) error {
	store, ok := i.imageStore()
	if !ok {
		return replayFailure("its module allows no image")
	}
	for _, name := range i.mod.globals {
		store.SetGlobal(name, r.uleb(64))
	}
	pages := uint64(r.u32())
	if pages < i.memory/pageBytes {
		return replayFailure("its image is too small")
	}
	var res Result
	store.Grow(pages-i.memory/pageBytes, &res)
	if res.Status != StatusOK {
		return classify(protocol.OpRestore, &res, &i.spec, &i.mod.engine.lim, false)
	}
	i.memory = res.Memory

	for memory := store.Memory(); len(memory) > 0; memory = memory[imageBlockBytes:] {
		if !decodeBlock(memory[:imageBlockBytes], r.bytes(r.u32())) {
			return replayFailure("its image is damaged")
		}
	}
	return nil
}

func decodeBlock(block, encoded []byte) (ok bool) {
	if len(encoded) == 0 {
		if !bytes.Equal(block, zeroBlock[:]) { // a write would make an untouched page resident
			clear(block)
		}
		return true
	}
	size, err := s2.DecodedLen(encoded)
	if err != nil || size != len(block) {
		return false
	}
	_, err = s2.Decode(block, encoded)
	return err == nil
}
