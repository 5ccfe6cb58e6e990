package sqlite3

// Many programs register functions on every connection and seldom use them. A registration therefore succeeds, and only
// a statement that uses the name fails. That statement does not fail if the server has a built-in of the same name, so
// such a registration causes a warning.

import (
	"database/sql/driver"
	"fmt"
	"log/slog"
	"reflect"
	"regexp"
	"strings"
	"sync"
)

// anyCount is the argument count of a variadic function, and of a collation.
const anyCount = -1

const builtInQuery = `SELECT count(*) FROM (
	SELECT 'function' AS kind, name, narg FROM pragma_function_list
	UNION SELECT 'collation', name, -1 FROM pragma_collation_list
) WHERE kind = ?1 AND lower(name) = ?2 AND (narg = ?3 OR narg < 0 OR ?3 < 0)`

// SQLite has no result code for these errors, and reports the name only in the message.
var unknownNamePattern = regexp.MustCompile(
	`(?:no such|unknown|wrong number of arguments to) (function|collation)(?: sequence)?:? ([^\s(]+)`)

// A symbol is a name in SQL.
type symbol struct {
	kind string // "function" or "collation"
	name string // in lower case
}

// A registration is checked once per process, because each new connection repeats it.
type registration struct {
	symbol
	argumentCount int
	url           string
}

// These are sets of symbol and of registration.
var registeredSymbols, checkedRegistrations sync.Map

// RegisterFunc accepts a function, which the server cannot call. A statement that uses it fails.
func (c *SQLiteConn) RegisterFunc(name string, impl any, pure bool) error {
	signature := reflect.TypeOf(impl)
	if signature == nil || signature.Kind() != reflect.Func {
		return fmt.Errorf("could not register %s: expected a function, not %T", name, impl)
	}
	argumentCount := signature.NumIn()
	if signature.IsVariadic() {
		argumentCount = anyCount
	}
	c.register("function", name, argumentCount)
	return nil
}

// RegisterAggregator accepts an aggregate function, which the server cannot call. A statement that uses it fails.
func (c *SQLiteConn) RegisterAggregator(name string, impl any, pure bool) error {
	c.register("function", name, anyCount)
	return nil
}

// RegisterCollation accepts a collation, which the server cannot call. A statement that uses it fails.
func (c *SQLiteConn) RegisterCollation(name string, compare func(string, string) int) error {
	c.register("collation", name, anyCount)
	return nil
}

func (c *SQLiteConn) register(kind, name string, argumentCount int) {
	r := registration{kind: kind, name: strings.ToLower(name), argumentCount: argumentCount, url: c.url}
	registeredSymbols.Store(r.symbol, nil)
	if _, isChecked := checkedRegistrations.LoadOrStore(r, nil); isChecked {
		return
	}
	switch isBuiltIn, err := c.isBuiltIn(r); {
	case err != nil:
		checkedRegistrations.Delete(r)
		slog.Warn("could not check whether a registered name is built into the Quorlite server", kind, name, "error", err)
	case isBuiltIn:
		slog.Warn("SQL runs on the Quorlite server, so it uses the built-in and not the registered Go code", kind, name)
	}
}

func (c *SQLiteConn) isBuiltIn(r registration) (bool, error) {
	rows, err := c.Query(builtInQuery, []driver.Value{r.kind, r.name, r.argumentCount})
	if err != nil {
		return false, err
	}
	defer rows.Close()
	row := make([]driver.Value, 1)
	err = rows.Next(row)
	return row[0] != int64(0), err
}

// addRegistrationHint extends err if a statement has failed because it uses a registered name.
func addRegistrationHint(err error) error {
	match := unknownNamePattern.FindStringSubmatch(strings.ToLower(err.Error()))
	if match == nil {
		return err
	}
	used := symbol{kind: match[1], name: match[2]}
	if _, isRegistered := registeredSymbols.Load(used); !isRegistered {
		return err
	}
	return fmt.Errorf("%w; SQL runs on the server, which cannot call a %s that is registered in Go, so load it there "+
		"as an extension with -extensions-path", err, used.kind)
}
