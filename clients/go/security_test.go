package quorlite_test

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"fmt"
	"net/url"
	"os"
	osexec "os/exec"
	"strings"
	"testing"

	"quorlite"
	"quorlite/internal/testnode"
)

const (
	password = "p@ss:/é"
	token    = "5f1c0de5"
)

// startSecureNode starts a node that requires mutual TLS and authentication. It returns the node's address, and the
// directory with the certificates.
func startSecureNode(t *testing.T) (address, dir string) {
	dir = t.TempDir() + "/certs"
	if output, err := osexec.Command(testnode.Program(), "cert", dir, "localhost", "app").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	users := fmt.Appendf(nil, `[{"username": "ada", "password": %q, "perms": ["query", "execute"]},
		{"username": "app", "token_hash": "%x", "perms": ["query"], "tables": ["t"]}]`,
		password, sha256.Sum256([]byte(token)))
	check(t, os.WriteFile(dir+"/users.json", users, 0o600))
	node := testnode.Start(t, "-auth="+dir+"/users.json", "-http-verify-client", "-http-ca-cert="+dir+"/ca.pem",
		"-http-cert="+dir+"/localhost.pem", "-http-key="+dir+"/localhost.key")
	return "localhost" + node.URL[strings.LastIndex(node.URL, ":"):], dir
}

func TestTLSAndAuthentication(t *testing.T) {
	t.Parallel()
	address, dir := startSecureNode(t)
	caCert := "ca_cert=" + dir + "/ca.pem"
	clientCert := "client_cert=" + dir + "/app.pem&client_key=" + dir + "/app.key"
	target := address + "?" + caCert + "&" + clientCert

	certificate, err := tls.LoadX509KeyPair(dir+"/app.pem", dir+"/app.key")
	check(t, err)
	pem, err := os.ReadFile(dir + "/ca.pem")
	check(t, err)
	tlsConfig := &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: x509.NewCertPool()}
	tlsConfig.RootCAs.AppendCertsFromPEM(pem)

	type options = []quorlite.Option
	withToken := quorlite.WithToken(token + "\n")
	for _, test := range []struct {
		name, url string
		options   options
		wantError string
	}{
		{"password in the URL", url.UserPassword("ada", password).String() + "@" + target, nil, ""},
		{"token in the URL", ":" + token + "@" + target, nil, ""},
		{"password option", ":wrong@" + target, options{quorlite.WithPassword("ada", password)}, ""},
		{"TLS option", address, options{withToken, quorlite.WithTLSConfig(tlsConfig)}, ""},
		{"wrong password", "ada:wrong@" + target, nil, "status 401"},
		{"unknown CA", address + "?" + clientCert, options{withToken}, "certificate"},
		{"no client certificate", address + "?" + caCert, options{withToken}, "TLS options"},
	} {
		connector, err := quorlite.NewConnector("https://"+test.url, test.options...)
		check(t, err)
		db := sql.OpenDB(connector)
		err = db.Ping()
		if (err == nil) != (test.wantError == "") || !strings.Contains(fmt.Sprint(err), test.wantError) {
			t.Errorf("%s: got the error %v, want %q", test.name, err, test.wantError)
		}
		check(t, db.Close())
	}
}
