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
// The package provides the driver name, the [Error] type with its codes, and the URL parameters. It has nothing that
// needs a local database, such as hooks, functions and backups, so a program that uses those does not compile.
//
// It was written from the documentation and the observed behavior of go-sqlite3, and contains none of its code.
package sqlite3

import (
	"database/sql"
	"database/sql/driver"

	"quorlite"
)

func init() { sql.Register("sqlite3", &SQLiteDriver{}) }

var _ driver.DriverContext = (*SQLiteDriver)(nil)

// SQLiteDriver is the driver that is registered as "sqlite3".
type SQLiteDriver struct{}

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
	return connector{Connector: c, driver: d}, nil
}

// Open returns a single connection. Package database/sql calls [SQLiteDriver.OpenConnector] instead.
func (*SQLiteDriver) Open(dsn string) (driver.Conn, error) {
	url, settings, err := parseDSN(dsn)
	if err != nil {
		return nil, err
	}
	return quorlite.OpenConn(url, quorlite.WithStandIn(settings))
}

// connector reports the stand-in as its driver, because some libraries select their SQL dialect by the driver's type.
type connector struct {
	*quorlite.Connector
	driver *SQLiteDriver
}

func (c connector) Driver() driver.Driver { return c.driver }
