package auth

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"

	"raftworkbook/common/node/textfile"
)

// ReadCertificate reads a certificate and its private key from two PEM files.
func ReadCertificate(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := textfile.Read(certFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("can't read the certificate: %w", err)
	}
	key, err := textfile.Read(keyFile)
	if failed, ok := errors.AsType[*fs.PathError](err); ok { // the "name" may be the key itself, so leave it out
		return tls.Certificate{}, fmt.Errorf("can't read the file with the key for %s: %w", certFile, failed.Err)
	}

	certificate, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%w; %s must contain a certificate and %s its private key, "+
			"in PEM format and without a passphrase", err, certFile, keyFile)
	}
	return certificate, nil
}

// ReadAuthority reads the certificates of a CA from a PEM file.
func ReadAuthority(file string) (*x509.CertPool, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, fmt.Errorf("can't read the CA's certificate: %w", err)
	}

	authority := x509.NewCertPool()
	if !authority.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s contains no certificate in PEM format", file)
	}
	return authority, nil
}
