// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"

	"github.com/nervix-go/nervix/connectors/kafka/oauthtoken"
)

// bearerLogin logs in to the registry with a token.
type bearerLogin struct {
	token oauthtoken.Source
	// Confluent Cloud needs these beside the token. They may be empty.
	cluster, identityPool string
}

// newBearerLogin returns nil if the CONFIG asks for no token. secure applies to the token endpoint.
func newBearerLogin(config map[string]string, secure *tls.Config) (b *bearerLogin, err error) {
	b = &bearerLogin{cluster: config["bearer.auth.logical.cluster"], identityPool: config["bearer.auth.identity.pool.id"]}
	switch config["bearer.auth.credentials.source"] {
	case "STATIC_TOKEN":
		b.token = func(context.Context) (string, error) { return config["bearer.auth.token"], nil }
	case "OAUTHBEARER":
		b.token, err = oauthtoken.NewSource(config, oauthtoken.RegistryKeys, secure)
	case "SASL_OAUTHBEARER_INHERIT":
		b.token, err = oauthtoken.NewSource(config, oauthtoken.BrokerKeys, secure)
	default:
		return nil, nil
	}
	return b, err
}

// authorize adds the login to a request. The error wraps ErrLogin if the token endpoint rejects the
// credentials, but not if it is down.
func (b *bearerLogin) authorize(request *http.Request) error {
	token, err := b.token(request.Context())
	if errors.Is(err, oauthtoken.ErrRejected) {
		return fmt.Errorf("%w: %w", ErrLogin, err)
	}
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	if b.cluster != "" {
		request.Header.Set("Target-Sr-Cluster", b.cluster)
	}
	if b.identityPool != "" {
		request.Header.Set("Confluent-Identity-Pool-Id", b.identityPool)
	}
	return nil
}
