// SPDX-License-Identifier: Apache-2.0

package link

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// The application protocols of the port. They have no version, so that builds of any contract can tell each other why they part.
const (
	linkProtocol = "nervix-link"
	joinProtocol = "nervix-join"
	seedProtocol = "nervix-seed"
)

const (
	clockSlack      = 24 * time.Hour // how far the clock of a peer may be behind
	certificateLife = 365 * 24 * time.Hour
	renewAfter      = time.Hour
)

// identity issues this node's certificates and verifies those of others.
type identity struct {
	cluster   ident.Reference
	node      ident.Node
	authority tls.Certificate
	key       ed25519.PrivateKey
	utc       func() vtime.UTC

	mu     sync.Mutex
	shown  *tls.Certificate
	issued time.Time
}

func (id *identity) now() time.Time { return time.Unix(0, id.utc().NS()).UTC() }

// tlsConfig makes the handshake prove only that each side holds the key of what it shows. verify judges that before anything else is
// said, because an alert of TLS could not tell the other side what is wrong.
func (id *identity) tlsConfig(protocols ...string) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             protocols,
		SessionTicketsDisabled: true,
		InsecureSkipVerify:     true,
		ClientAuth:             tls.RequestClientCert,
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return id.certificate() },
		GetClientCertificate:   func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return id.certificate() },
	}
}

// certificate is one of today's date, also after a step of the clock.
func (id *identity) certificate() (*tls.Certificate, error) {
	id.mu.Lock()
	defer id.mu.Unlock()
	now := id.now()
	if id.shown != nil && now.Sub(id.issued).Abs() < renewAfter {
		return id.shown, nil
	}
	if id.authority.Leaf == nil {
		return nil, errors.New("the link has no certificate authority")
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		Subject:     pkix.Name{CommonName: "Nervix link " + id.node.String()},
		URIs:        []*url.URL{{Scheme: "nervix", Host: "cluster", Path: fmt.Sprintf("/%s/node/%s", id.cluster, id.node)}},
		NotBefore:   now.Add(-clockSlack),
		NotAfter:    now.Add(certificateLife),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, id.authority.Leaf, id.key.Public(), id.authority.PrivateKey)
	if err != nil {
		return nil, fmt.Errorf("the authority of the cluster cannot sign the certificate of the link: %w", err)
	}
	id.shown, id.issued = &tls.Certificate{Certificate: [][]byte{der, id.authority.Leaf.Raw}, PrivateKey: id.key}, now
	return id.shown, nil
}

// verify gives the node that a chain proves, and for how long. Its refusals read the same on both sides.
func (id *identity) verify(chain []*x509.Certificate) (ident.Node, time.Duration, *refusal) {
	if len(chain) == 0 {
		return 0, 0, refuse(badCertificate, "%s received no certificate", id.node)
	}
	leaf, now := chain[0], id.now()
	cluster, node, named := nameIn(leaf)
	switch {
	case !named:
		return 0, 0, refuse(badCertificate, "%s received a certificate that names no node", id.node)
	case cluster != id.cluster:
		return 0, 0, refuse(badCertificate, "certificate of another cluster: %s belongs to %s, %s to %s; "+
			"check addresses and data directories", node, cluster, id.node, id.cluster)
	case leaf.CheckSignatureFrom(id.authority.Leaf) != nil:
		return 0, 0, refuse(badCertificate, "the certificate of %s is not signed by the authority that %s holds; "+
			"compare tls/ca.pem in their directories", node, id.node)
	case now.Before(leaf.NotBefore):
		return 0, 0, refuse(badCertificate,
			"the certificate of %s is not yet valid: it begins %s, and the clock of %s says %s; synchronize the clocks",
			node, leaf.NotBefore.Format(time.RFC3339), id.node, now.Format(time.RFC3339))
	case now.After(leaf.NotAfter):
		return 0, 0, refuse(badCertificate,
			"the certificate of %s expired %s, and the clock of %s says %s; synchronize the clocks",
			node, leaf.NotAfter.Format(time.RFC3339), id.node, now.Format(time.RFC3339))
	}
	return node, leaf.NotAfter.Sub(now), nil
}

// nameIn reads nervix://cluster/CLUSTER/node/nNUMBER, which must be the only URI of the certificate.
func nameIn(c *x509.Certificate) (cluster ident.Reference, node ident.Node, ok bool) {
	if len(c.URIs) != 1 {
		return cluster, 0, false
	}
	path, ours := strings.CutPrefix(c.URIs[0].String(), "nervix://cluster/")
	reference, digits, _ := strings.Cut(path, "/node/n")
	cluster, badCluster := ident.ParseReference(reference)
	number, badNumber := strconv.ParseUint(digits, 10, 64)
	return cluster, ident.Node(number), ours && badCluster == nil && badNumber == nil && number != 0
}
