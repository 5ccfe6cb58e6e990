// Package sqlite3 is a stand-in for github.com/mattn/go-sqlite3 that connects to a Quorlite cluster. It lets a program
// that imports go-sqlite3 use Quorlite without source changes. Select it in the program's module:
//
//	go mod edit -replace=github.com/mattn/go-sqlite3=/path/to/quorlite/clients/go/go-sqlite3 \
//		-replace=quorlite=/path/to/quorlite/clients/go
//	go mod tidy
//
// Then use the cluster's URL instead of the file name:
//
//	db, err := sql.Open("sqlite3", "http://node1:4001,node2:4001,node3:4001?_foreign_keys=on")
//
// The package provides the driver name, the [Error] type, the constants, the URL parameters and
// [SQLiteDriver.ConnectHook]. SQL runs on the server, so it cannot call Go code; see [SQLiteConn].
//
// It was written from the documentation and the observed behavior of go-sqlite3, and contains none of its code.
package sqlite3

import (
	"context"
	"database/sql"
	"database/sql/driver"

	"quorlite"
)

func init() { sql.Register("sqlite3", &SQLiteDriver{}) }

var _ driver.DriverContext = (*SQLiteDriver)(nil)

// SQLiteDriver is the driver that is registered as "sqlite3".
type SQLiteDriver struct {
	// Extensions must be empty, or connecting fails.
	Extensions []string
	// ConnectHook, if set, is called for each new connection. If it returns an error, connecting fails.
	ConnectHook func(*SQLiteConn) error
}

// OpenConnector validates dsn without connecting. It accepts the URLs of [quorlite.NewConnector], with the prefix
// "file:" or without it, and also the parameters of go-sqlite3. It rejects a file name and ":memory:".
func (d *SQLiteDriver) OpenConnector(dsn string) (driver.Connector, error) {
	url, settings, err := parseDSN(dsn)
	if err != nil {
		return nil, err
	}
	c, err := quorlite.NewConnector(url, quorlite.WithStandIn(settings))
	if err != nil {
		return nil, err
	}
	return connector{Connector: c, driver: d, url: url}, nil
}

// Open returns a single connection. Package database/sql calls [SQLiteDriver.OpenConnector] instead.
func (d *SQLiteDriver) Open(dsn string) (driver.Conn, error) {
	url, settings, err := parseDSN(dsn)
	if err != nil {
		return nil, err
	}
	conn, err := quorlite.OpenConn(url, quorlite.WithStandIn(settings))
	if err != nil {
		return nil, err
	}
	return d.setUp(conn, url)
}

// setUp runs the hook on a new connection of the driver.
func (d *SQLiteDriver) setUp(conn driver.Conn, url string) (driver.Conn, error) {
	c := &SQLiteConn{driverConn: conn.(driverConn), url: url}
	var err error
	if len(d.Extensions) > 0 {
		err = errExtension
	} else if d.ConnectHook != nil {
		err = d.ConnectHook(c)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// connector reports the stand-in as its driver, because some libraries select their SQL dialect by the driver's type.
type connector struct {
	*quorlite.Connector
	driver *SQLiteDriver
	url    string
}

func (c connector) Driver() driver.Driver { return c.driver }

func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return c.driver.setUp(conn, c.url)
}
