// SPDX-License-Identifier: Apache-2.0

package model

var csvFormat format
