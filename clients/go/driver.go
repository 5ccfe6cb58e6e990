package quorlite

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"io"
	"sync"

	"quorlite/internal/cluster"
)

// DriverName is the name of this driver for [sql.Open].
const DriverName = "quorlite"

func init() { sql.Register(DriverName, Driver{}) }

var (
	_ driver.DriverContext = Driver{}
	_ driver.Connector     = (*Connector)(nil)
	_ io.Closer            = (*Connector)(nil)
)

// Driver is the registered driver. It is exported for libraries that wrap a driver, e.g. to add tracing.
type Driver struct{}

// OpenConnector calls [NewConnector] without options.
func (Driver) OpenConnector(url string) (driver.Connector, error) {
	connector, err := NewConnector(url)
	if err != nil {
		return nil, err
	}
	return connector, nil
}

// Open calls [OpenConn] without options. Package database/sql calls [Driver.OpenConnector] instead.
func (Driver) Open(url string) (driver.Conn, error) { return OpenConn(url) }

// OpenConn returns a connection that shares nothing with other connections, so it discovers the nodes on its own. It
// is for implementations of [driver.Driver]. Applications use [NewConnector], which describes the arguments.
func OpenConn(url string, options ...Option) (driver.Conn, error) {
	connector, err := NewConnector(url, options...)
	if err != nil {
		return nil, err
	}
	c, err := connector.connect(context.Background())
	if err != nil {
		connector.Close()
		return nil, err
	}
	c.ownConnector = connector
	return c, nil
}

// A Connector opens connections to one cluster. Pass it to [sql.OpenDB].
//
// Its connections share the list of nodes and a pool of HTTP connections. A connection is only a session state, which
// any node can continue, so it remains usable after a failover.
type Connector struct {
	config *config
	client *cluster.Client
	// initialBatons maps a list of setup PRAGMAs to the state of a session that has run them. By default, database/sql
	// keeps only two idle connections, so a busy application opens connections all the time.
	initialBatons sync.Map
}

// NewConnector validates url and the options, without connecting. The URL has this form:
//
//	http[s]://[USER:PASSWORD@ | :TOKEN@]HOST[:PORT][,HOST[:PORT]...][/PREFIX][?PARAMETER=VALUE&...]
//
// The default port is 4001 for http, and 443 for https. Durations are in seconds. The parameters are:
//
//	ca_cert        path to the certificate of the nodes' CA (default: the system's CAs)
//	client_cert    path to the client's certificate, for mutual TLS
//	client_key     path to the client's key (default: in the certificate's file)
//	discover       whether to follow the leader, and fail over to nodes that are not listed (default: true)
//	consistency    linearizable (default), strong, weak, none or auto, for reads outside write transactions
//	freshness      maximum age of the data at the levels none and auto
//	retry_timeout  how long to resend a request after its first failure (default: 30)
//	replay         whether to replay a transaction whose node was lost (default: true)
//	timeout        how long a statement waits for the write lock (default: the server's 30)
//	foreign_keys   whether foreign keys are enforced (default: the cluster's setting when a connection opens)
//	time_format    utc (default), or mattn or millis for a database that go-sqlite3 or xerial has written
func NewConnector(url string, options ...Option) (*Connector, error) {
	config, err := parseConfig(url, options)
	if err != nil {
		return nil, err
	}
	return &Connector{config: config, client: cluster.NewClient(config.cluster)}, nil
}

// Connect returns a new connection. If the URL sets foreign_keys, only the first connection contacts the cluster.
func (c *Connector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.connect(ctx)
	if err != nil {
		return nil, err
	}
	return conn, nil
}

func (c *Connector) connect(ctx context.Context) (*conn, error) {
	if err := c.client.Initialize(ctx, c.config.retryTimeout); err != nil {
		return nil, c.config.standIn.convertError(newRequestError(ctx, err))
	}
	s, err := c.openSession(ctx)
	if err != nil {
		return nil, c.config.standIn.convertError(err)
	}
	return &conn{session: s}, nil
}

// Driver returns [Driver].
func (c *Connector) Driver() driver.Driver { return Driver{} }

// Close stops the connector's goroutines and closes its idle HTTP connections. It waits up to 10 seconds for the
// rollback of canceled transactions. [sql.DB.Close] calls it.
func (c *Connector) Close() error {
	c.client.Close()
	return nil
}
