package quorlite

// The rules in this file match the behavior of github.com/mattn/go-sqlite3, so that both drivers can read each other's
// data. The differential test in the directory tests compares them. time.go describes the exceptions.

import (
	"database/sql"
	"database/sql/driver"
	"fmt"
	"reflect"
	"strings"
	"time"
)

// toSQLiteValue converts an argument to nil, an int64, a float64, a string or a []byte.
func toSQLiteValue(value driver.Value, format timeFormat) (driver.Value, error) {
	switch value := value.(type) {
	case nil, int64, float64, string:
		return value, nil
	case []byte:
		if value == nil {
			return nil, nil
		}
		return value, nil
	case bool:
		if value {
			return int64(1), nil
		}
		return int64(0), nil
	case time.Time:
		return format.encode(value), nil
	default:
		return nil, fmt.Errorf("unsupported type %T", value)
	}
}

// fromSQLiteValue converts a stored value according to the declared type of its column, which is in upper case.
func fromSQLiteValue(value driver.Value, declaredType string, format timeFormat) driver.Value {
	switch value := value.(type) {
	case int64:
		if declaredType == "BOOLEAN" {
			return value != 0
		}
		if isTimeType(declaredType) {
			return format.decodeInteger(value)
		}
	case string:
		if !isTimeType(declaredType) {
			return value
		}
		// Other text is returned unchanged, so that scanning it into a time.Time fails.
		if parsed, ok := parseTime(value); ok {
			return parsed
		}
	}
	return value
}

func isTimeType(declaredType string) bool {
	return declaredType == "DATE" || declaredType == "DATETIME" || declaredType == "TIMESTAMP"
}

// scanType returns a type that can hold the usual values of a column. SQLite itself allows any value in any column.
func scanType(declaredType string) reflect.Type {
	switch t := declaredType; {
	case strings.Contains(t, "INT"):
		return reflect.TypeFor[sql.NullInt64]()
	case t == "TEXT" || t == "CLOB" || strings.Contains(t, "CHAR"):
		return reflect.TypeFor[sql.NullString]()
	case t == "BLOB":
		return reflect.TypeFor[sql.RawBytes]()
	case t == "REAL" || t == "FLOAT" || t == "NUMERIC",
		strings.Contains(t, "DOUBLE"), strings.Contains(t, "DECIMAL"):
		return reflect.TypeFor[sql.NullFloat64]()
	case t == "BOOLEAN":
		return reflect.TypeFor[sql.NullBool]()
	case isTimeType(t):
		return reflect.TypeFor[sql.NullTime]()
	default:
		return reflect.TypeFor[*any]()
	}
}
