package quorlite

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// tlsFiles are the paths in the URL. Each of them is optional.
type tlsFiles struct {
	caCert, clientCert, clientKey string
}

// newTLSLoader validates the TLS settings. It returns the function that provides the configuration for each new HTTP
// connection, or nil for plain HTTP. The function reads the files every time, so that renewed certificates are used.
func newTLSLoader(scheme string, files tlsFiles, custom *tls.Config) (func() (*tls.Config, error), error) {
	hasFiles := files != tlsFiles{}
	switch {
	case scheme == "http" && (hasFiles || custom != nil):
		return nil, errors.New("the TLS options require an https:// URL")
	case scheme == "http":
		return nil, nil
	case custom != nil && hasFiles:
		return nil, errors.New("WithTLSConfig cannot be combined with ca_cert, client_cert or client_key")
	case custom != nil:
		return func() (*tls.Config, error) { return custom.Clone(), nil }, nil
	case files.clientKey != "" && files.clientCert == "":
		return nil, errors.New("client_key requires client_cert")
	}
	if _, err := files.load(); err != nil {
		return nil, err
	}
	return files.load, nil
}

func (f tlsFiles) load() (*tls.Config, error) {
	config := &tls.Config{}
	if f.caCert != "" {
		pem, err := os.ReadFile(f.caCert)
		if err != nil {
			return nil, fmt.Errorf("could not read ca_cert: %w", withoutPath(err))
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, errors.New("could not load ca_cert: the file contains no certificate in PEM format")
		}
	}
	if f.clientCert != "" {
		certificate, err := tls.LoadX509KeyPair(f.clientCert, cmp.Or(f.clientKey, f.clientCert))
		if err != nil {
			return nil, fmt.Errorf("could not load client_cert and client_key: %w; expected unencrypted PEM files",
				withoutPath(err))
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return config, nil
}

// withoutPath removes the path from a file error, because the path may be the key itself, passed by mistake.
func withoutPath(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return pathErr.Err
	}
	return err
}
