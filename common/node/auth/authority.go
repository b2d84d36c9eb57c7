package auth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"raftworkbook/common/node/files"
	"raftworkbook/common/node/textfile"
)

const (
	authorityValidity   = 3650 * 24 * time.Hour
	certificateValidity = 365 * 24 * time.Hour

	// authorityName is the name of the authority's own two files.
	authorityName = "ca"
	// clientUnit is the organizational unit that an Authority gives to clients.
	clientUnit = "client"
)

// An Authority issues the certificates for one cluster. Its directory holds each certificate as NAME.pem, and the key
// as NAME.key. The authority's own files are ca.pem and ca.key.
type Authority struct {
	dir  string
	cert *x509.Certificate
	key  crypto.Signer
}

// ErrNoAuthority is returned by OpenAuthority if the directory has no ca.pem.
var ErrNoAuthority = errors.New("the directory has no authority")

// OpenAuthority returns the authority in dir, which another program, such as openssl, may have created.
func OpenAuthority(dir string) (*Authority, error) {
	a := &Authority{dir: dir}
	own := a.credentials(authorityName)
	if isMissing(own.cert) {
		return nil, ErrNoAuthority
	}
	if isMissing(own.key) {
		return nil, fmt.Errorf("%s is missing, and only that key can sign certificates for %s; put it back",
			own.key, own.cert)
	}

	pair, err := ReadCertificate(own.cert, own.key)
	switch {
	case err != nil:
		return nil, err
	case !pair.Leaf.IsCA:
		return nil, fmt.Errorf("%s isn't the certificate of an authority", own.cert)
	case time.Now().After(pair.Leaf.NotAfter):
		return nil, fmt.Errorf("the authority in %s expired on %s; create a new one in another directory",
			dir, pair.Leaf.NotAfter.Format(time.DateOnly))
	}
	a.cert = pair.Leaf
	a.key = pair.PrivateKey.(crypto.Signer) // as is every kind of key that package tls can read
	return a, nil
}

// NewAuthority creates an authority in dir. It fails if dir already holds certificates or keys, because they would
// belong to another authority.
func NewAuthority(dir string) (*Authority, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if ext := filepath.Ext(e.Name()); ext == ".pem" || ext == ".key" {
			return nil, fmt.Errorf("%s contains %s, so a new authority doesn't belong there; "+
				"put its own ca.pem and ca.key back, or choose another directory", dir, e.Name())
		}
	}

	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := newCertificate(pkix.Name{CommonName: "authority"}, authorityValidity)
	template.IsCA = true
	template.KeyUsage = x509.KeyUsageCertSign

	selfSigning := &Authority{dir: dir, cert: template, key: key}
	if err := selfSigning.sign(authorityName, template, key); err != nil {
		return nil, err
	}
	return OpenAuthority(dir)
}

// maxName is the length of the longest common name (RFC 5280).
const maxName = 64

// CheckName returns an error unless name can serve both as a common name and as the name of a certificate's files.
func CheckName(name string) error {
	notAllowed := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_.@-", r)
	}
	if name == "" || len(name) > maxName || name[0] == '-' || strings.ContainsFunc(name, notAllowed) {
		return fmt.Errorf("a name has 1 to %d bytes of letters, digits or any of _.@-, and no leading dash", maxName)
	}
	if strings.EqualFold(name, authorityName) { // some file systems ignore case
		return errors.New("the name ca belongs to the authority")
	}
	return nil
}

// CheckIssue returns an error if Issue would replace anything but an earlier certificate that this authority has issued
// to the same node or client. It reports whether there is such a certificate.
func (a *Authority) CheckIssue(name string, node bool) (renews bool, err error) {
	if err := CheckName(name); err != nil {
		return false, err
	}
	c := a.credentials(name)
	if isMissing(c.cert) && isMissing(c.key) {
		return false, nil
	}

	old, err := readFirstCertificate(c.cert)
	switch {
	case err != nil || old.CheckSignatureFrom(a.cert) != nil || old.Subject.CommonName != name:
		return false, fmt.Errorf("%s isn't a certificate that this authority has issued to %s; "+
			"move it and %s away, or choose another name", c.cert, name, c.key)
	case isNode(old) && !node:
		return false, fmt.Errorf("%s is already a node; give the client another name", name)
	case !isNode(old) && node:
		return false, fmt.Errorf("%s is already a client; give the node another name", name)
	}
	return true, nil
}

// Issue writes a new key and a certificate for a node or a client, and returns the credentials. The certificate is
// valid for a year, or until the authority expires.
func (a *Authority) Issue(name string, node bool) (*Credentials, error) {
	if _, err := a.CheckIssue(name, node); err != nil {
		return nil, err
	}

	unit := clientUnit
	if node {
		unit = nodeUnit
	}
	return a.issue(name, unit, min(certificateValidity, time.Until(a.cert.NotAfter)))
}

func (a *Authority) issue(name, unit string, valid time.Duration) (*Credentials, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}

	// Strict clients, such as Python 3.13, reject a certificate that doesn't say what it may be used for.
	template := newCertificate(pkix.Name{CommonName: name, OrganizationalUnit: []string{unit}}, valid)
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if unit == nodeUnit {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}

	if err := a.sign(name, template, key); err != nil {
		return nil, err
	}
	return a.credentials(name).Load()
}

// sign signs a certificate for key, and writes both. The certificate goes first, so that after a crash, CheckIssue can
// tell that the files are ours.
func (a *Authority) sign(name string, template *x509.Certificate, key *ecdsa.PrivateKey) error {
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, key.Public(), a.key)
	if err != nil {
		return err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}

	c := a.credentials(name)
	if err := writePEM(c.cert, "CERTIFICATE", der); err != nil {
		return err
	}
	return writePEM(c.key, "PRIVATE KEY", secret)
}

// credentials returns the names of the files that belong to name, without loading them.
func (a *Authority) credentials(name string) *Credentials {
	return &Credentials{
		cert: filepath.Join(a.dir, name+".pem"),
		key:  filepath.Join(a.dir, name+".key"),
		ca:   filepath.Join(a.dir, authorityName+".pem"),
	}
}

// Expiry returns the time at which the authority, and with it every certificate, stops being valid.
func (a *Authority) Expiry() time.Time { return a.cert.NotAfter }

func newCertificate(subject pkix.Name, valid time.Duration) *x509.Certificate {
	now := time.Now()
	return &x509.Certificate{
		Subject:               subject,
		NotBefore:             now.Add(-time.Hour), // the other machine's clock may be behind
		NotAfter:              now.Add(valid),
		BasicConstraintsValid: true,
	}
}

// isNode reports whether a certificate belongs to a node.
func isNode(c *x509.Certificate) bool {
	return c.Subject.CommonName != "" && slices.Contains(c.Subject.OrganizationalUnit, nodeUnit)
}

func readFirstCertificate(name string) (*x509.Certificate, error) {
	text, err := textfile.Read(name)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errors.New("not in PEM format")
	}
	return x509.ParseCertificate(block.Bytes)
}

func writePEM(name, kind string, der []byte) error {
	return files.WriteWhole(name, func(w io.Writer) error { return pem.Encode(w, &pem.Block{Type: kind, Bytes: der}) })
}

func isMissing(name string) bool {
	_, err := os.Lstat(name)
	return errors.Is(err, fs.ErrNotExist)
}
