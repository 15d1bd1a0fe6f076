// SPDX-License-Identifier: Apache-2.0

// Command luhn is udf::luhn(card STRING) -> BOOL, which reports whether a card number has a valid check digit.
// Build it with stubwasi -function.
package main

import guest "github.com/nervix-go/nervix/wasm/guest/go"

func init() { guest.Register(guest.Function1(luhn)) }

func main() {}

func luhn(card string) (bool, error) {
	sum := 0
	for i := range len(card) {
		digit := int(card[len(card)-1-i] - '0')
		if digit > 9 {
			return false, guest.Failure("a card number has only digits")
		}
		if i%2 == 1 {
			digit = digit*2%10 + digit/5
		}
		sum += digit
	}
	return card != "" && sum%10 == 0, nil
}
