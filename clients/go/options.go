package quorlite

import "crypto/tls"

// An Option is a setting for [NewConnector].
type Option func(*options)

type options struct {
	credentials  credentials
	tlsConfig    *tls.Config
	standIn      StandIn
	bindsInOrder bool
}

// WithPassword authenticates with a user name and a password. It replaces any credentials in the URL.
func WithPassword(user, password string) Option {
	return func(o *options) { o.credentials = credentials{user: user, password: password} }
}

// WithToken authenticates with a token. It replaces any credentials in the URL.
func WithToken(token string) Option {
	return func(o *options) { o.credentials = credentials{token: token} }
}

// WithTLSConfig configures TLS for an https URL, instead of the parameters ca_cert, client_cert and client_key.
func WithTLSConfig(config *tls.Config) Option {
	return func(o *options) { o.tlsConfig = config.Clone() }
}
