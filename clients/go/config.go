package quorlite

// No error message in this file quotes the URL, because a malformed URL may contain a password anywhere.

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"quorlite/internal/cluster"
)

// Package net/url cannot parse a list of hosts. The scheme can be repeated before each host.
var urlPattern = regexp.MustCompile(
	`^(https?)://(?:([^/?#]*)@)?([^/?#@]+(?:,\s*https?://[^/?#@]+)*)(/[\w./~%-]*)?(?:\?([^#@]*))?$`)

var errInvalidURL = errors.New("invalid URL; expected a URL such as http://host1:4001,host2:4001, with special " +
	"characters in the user name and password percent-encoded")

var consistencyLevels = []string{"linearizable", "strong", "weak", "none", "auto"}

// config contains the validated settings of a connector. [NewConnector] describes them.
type config struct {
	cluster      cluster.Config
	tlsFiles     tlsFiles
	consistency  string
	freshness    *time.Duration
	retryTimeout time.Duration
	replay       bool
	lockTimeout  *time.Duration
	foreignKeys  *bool // nil adopts the cluster's setting
	timeFormat   timeFormat

	resultBufferBytes int // only tests change it

	// These fields are zero unless [WithStandIn] sets them.
	standIn      StandIn
	bindsInOrder bool
}

// parameters has a parser for each URL parameter.
var parameters = map[string]func(c *config, text string) error{
	"ca_cert":       func(c *config, text string) error { c.tlsFiles.caCert = text; return nil },
	"client_cert":   func(c *config, text string) error { c.tlsFiles.clientCert = text; return nil },
	"client_key":    func(c *config, text string) error { c.tlsFiles.clientKey = text; return nil },
	"discover":      func(c *config, text string) error { return parseBool(text, &c.cluster.Discover) },
	"consistency":   func(c *config, text string) error { return parseConsistency(text, &c.consistency) },
	"freshness":     func(c *config, text string) error { return parseOptionalSeconds(text, &c.freshness) },
	"retry_timeout": func(c *config, text string) error { return parseSeconds(text, &c.retryTimeout) },
	"replay":        func(c *config, text string) error { return parseBool(text, &c.replay) },
	"timeout":       func(c *config, text string) error { return parseOptionalSeconds(text, &c.lockTimeout) },
	"foreign_keys":  func(c *config, text string) error { return parseOptionalBool(text, &c.foreignKeys) },
	"time_format":   func(c *config, text string) error { return parseTimeFormat(text, &c.timeFormat) },
}

func parseConfig(rawURL string, overrides []Option) (*config, error) {
	match := urlPattern.FindStringSubmatch(strings.TrimSpace(rawURL))
	if match == nil {
		return nil, errInvalidURL
	}
	scheme, userInfo, hosts, prefix, query := match[1], match[2], match[3], match[4], match[5]

	c := &config{
		cluster:      cluster.Config{PathPrefix: strings.TrimRight(prefix, "/"), Discover: true},
		consistency:  "linearizable",
		retryTimeout: 30 * time.Second,
		replay:       true,
		timeFormat:   utcFormat,

		resultBufferBytes: resultBufferBytes,
	}
	if _, err := url.PathUnescape(prefix); err != nil {
		return nil, errInvalidURL
	}
	if err := c.parseHosts(scheme, hosts); err != nil {
		return nil, err
	}
	if err := c.parseQuery(query); err != nil {
		return nil, err
	}

	credentials, err := parseUserInfo(userInfo)
	if err != nil {
		return nil, err
	}
	options := options{credentials: credentials}
	for _, override := range overrides {
		override(&options)
	}
	c.standIn, c.bindsInOrder = options.standIn, options.bindsInOrder
	if c.cluster.Authorization, err = options.credentials.authorization(); err != nil {
		return nil, err
	}
	if c.cluster.LoadTLSConfig, err = newTLSLoader(scheme, c.tlsFiles, options.tlsConfig); err != nil {
		return nil, err
	}
	return c, nil
}

func (c *config) parseHosts(scheme, hosts string) error {
	for host := range strings.SplitSeq(hosts, ",") {
		address, ok := cluster.ParseAddress(scheme, strings.TrimPrefix(strings.TrimSpace(host), scheme+"://"))
		if !ok {
			return errInvalidURL
		}
		if !slices.Contains(c.cluster.Addresses, address) {
			c.cluster.Addresses = append(c.cluster.Addresses, address)
		}
	}
	return nil
}

func (c *config) parseQuery(query string) error {
	values, err := url.ParseQuery(query)
	if err != nil {
		return errInvalidURL
	}
	for name, repeated := range values {
		parse := parameters[name]
		if parse == nil {
			return fmt.Errorf("unknown parameter in the URL; expected one of %s; put credentials before the host, as "+
				"USER:PASSWORD@ or :TOKEN@", strings.Join(slices.Sorted(maps.Keys(parameters)), ", "))
		}
		if err := parse(c, repeated[len(repeated)-1]); err != nil {
			return fmt.Errorf("invalid %s; %w", name, err)
		}
	}
	c.cluster.ReadsLocally = c.readsLocally()
	if c.freshness != nil && !c.readsLocally() {
		return errors.New("freshness requires consistency=none or consistency=auto")
	}
	return nil
}

// readsLocally reports whether a node other than the leader may serve queries from its own copy of the database.
func (c *config) readsLocally() bool { return c.consistency == "none" || c.consistency == "auto" }

// addConsistency appends the level, which applies to reads outside a transaction and to read-only transactions. Even
// the default level is sent, because the node's -default-read-level may be weaker.
func (c *config) addConsistency(path string) string {
	path += "&level=" + c.consistency
	if c.freshness != nil {
		// To the server, 0 means that there is no limit.
		path += fmt.Sprintf("&freshness=%dms&freshness_strict", max(c.freshness.Milliseconds(), 1))
	}
	return path
}

func parseBool(text string, value *bool) error {
	switch strings.ToLower(text) {
	case "true", "1":
		*value = true
	case "false", "0":
		*value = false
	default:
		return errors.New("expected true or false")
	}
	return nil
}

func parseOptionalBool(text string, value **bool) error {
	*value = new(bool)
	return parseBool(text, *value)
}

func parseConsistency(text string, value *string) error {
	if !slices.Contains(consistencyLevels, text) {
		return fmt.Errorf("expected one of %s", strings.Join(consistencyLevels, ", "))
	}
	*value = text
	return nil
}

func parseSeconds(text string, value *time.Duration) error {
	const secondsMax = 1e9 // about 30 years, which fits in a Duration
	seconds, err := strconv.ParseFloat(text, 64)
	if err != nil || seconds < 0 || math.IsNaN(seconds) || math.IsInf(seconds, 0) {
		return errors.New("expected a number of seconds that is not negative")
	}
	*value = time.Duration(math.Round(min(seconds, secondsMax) * float64(time.Second)))
	return nil
}

func parseOptionalSeconds(text string, value **time.Duration) error {
	*value = new(time.Duration)
	return parseSeconds(text, *value)
}

// credentials are a user and a password, or a token, or empty.
type credentials struct {
	user, password, token string
}

func parseUserInfo(userInfo string) (credentials, error) {
	escapedUser, escapedSecret, _ := strings.Cut(userInfo, ":")
	user, userErr := url.PathUnescape(escapedUser)
	secret, secretErr := url.PathUnescape(escapedSecret)
	switch {
	case userErr != nil || secretErr != nil:
		return credentials{}, errInvalidURL
	case user == "":
		return credentials{token: secret}, nil
	default:
		return credentials{user: user, password: secret}, nil
	}
}

// authorization returns the value of the Authorization header, or "" if there are no credentials.
func (c credentials) authorization() (string, error) {
	// A token that was read from a file usually ends with a line break.
	token := strings.TrimSpace(c.token)
	switch {
	case strings.ContainsFunc(token, func(r rune) bool { return r < '!' || r > '~' }):
		return "", errors.New("invalid token; expected visible ASCII characters")
	case token != "":
		return "Bearer " + token, nil
	case c.user != "":
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(c.user+":"+c.password)), nil
	case c.password != "":
		return "", errors.New("a password requires a user; to use a token, pass it to WithToken")
	default:
		return "", nil
	}
}
