// SPDX-License-Identifier: Apache-2.0

package keyed

// KeyOrder returns the indexes of some keys in the order of their bytes. Equal keys keep their order.
// Key i is data[bounds[i]:bounds[i+1]].
func KeyOrder(data []byte, bounds []int) []uint32 {
	items := make([]mergeItem, len(bounds)-1)
	for i := range items {
		items[i].offset = uint32(i)
	}
	scratch := make([]mergeItem, len(items))

	// Each level sorts by seven further bytes, and leaves the keys that tie in them to the next.
	var sortFrom func(items []mergeItem, depth int)
	sortFrom = func(items []mergeItem, depth int) {
		for i, it := range items {
			items[i].word = sortWord(data[bounds[it.offset]+depth : bounds[it.offset+1]])
		}
		sortItems(items, scratch)
		for len(items) > 0 {
			tied := 1
			for tied < len(items) && items[tied].word == items[0].word {
				tied++
			}
			if tied > 1 && byte(items[0].word) == 8 {
				sortFrom(items[:tied], depth+7)
			}
			items = items[tied:]
		}
	}
	sortFrom(items, 0)

	order := make([]uint32, len(items))
	for i, it := range items {
		order[i] = it.offset
	}
	return order
}
