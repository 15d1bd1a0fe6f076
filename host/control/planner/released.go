// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

// releasedBundled has the result of rulesDigest for each bundled connector of the releases up to 0.6.
//
// The rules and traits of a bundled connector belong to the running version, and are not stored. But a
// cluster of those releases stored them if the descriptor of a new client came from another node, as it
// does for outside connectors. Such a client would lack all later traits, such as Checksums.
var releasedBundled = map[string][]string{
	"clickhouse":   {"9aa64a543889ce6f"},
	"http":         {"0835ae27566a4184", "8dde8b556d24c242"},
	"iceberg_rest": {"5571998c74c993ea", "6a946d3b0f326c40"},
	"kafka":        {"79cfa360e6aad097", "9a2bb6559d6b3189"},
	"mqtt":         {"7f1b6aef57d36aab"},
	"mysql":        {"6299852b38fcf494", "5193569abd9cfc73"},
	"nats":         {"28c6e62f942cb6c9"},
	"postgres":     {"eb53f16b102c9e47", "2f2d0b6166d19d5a", "48a971119ede894b"},
	"prometheus":   {"f32a27648b81c527"},
	"rabbitmq":     {"85db176780fdf245"},
	"redis":        {"f28b781ca5c891fd"},
	"s3":           {"d002af2bacd0f7d4", "a7e6a1106cda21d7"},
}

// dropReleasedRules removes the rules and traits from a client's descriptor if they are those of a bundled
// connector of an earlier release. terms is the stored form of the descriptor.
func dropReleasedRules(client *ast.CreateClient, terms string) {
	d := client.Descriptor
	if !client.IsBundled() || d.Rules == nil && d.Traits == nil {
		return
	}
	if slices.Contains(releasedBundled[d.Kind], rulesDigest(terms)) {
		d.Rules, d.Traits = nil, nil
	}
}

// rulesDigest hashes the kind, rules and traits of a stored descriptor, whatever the order of their keys.
// It is empty for malformed JSON.
func rulesDigest(terms string) string {
	var stored struct{ Kind, Rules, Traits any }
	if json.Unmarshal([]byte(terms), &stored) != nil {
		return ""
	}
	sorted, _ := json.Marshal([]any{stored.Kind, stored.Rules, stored.Traits}) // decoded values always encode
	sum := sha256.Sum256(sorted)
	return hex.EncodeToString(sum[:8])
}
