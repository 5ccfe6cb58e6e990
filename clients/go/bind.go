package quorlite

import (
	"database/sql/driver"
	"fmt"
	"slices"
	"unicode/utf8"

	"quorlite/internal/hrana"
	"quorlite/internal/sqltext"
)

// bindArguments encodes each statement with its arguments. It runs before the first statement is sent, so an invalid
// argument has no partial effect.
func bindArguments(statements []sqltext.Statement, args []driver.NamedValue, c *config) ([]call, error) {
	arguments, err := newArguments(args, c.timeFormat)
	if err != nil {
		return nil, err
	}
	values, err := arguments.assign(statements, c)
	if err != nil {
		return nil, err
	}
	calls := make([]call, 0, len(statements))
	for i, statement := range statements {
		encoded := encodeStatement(statement, values[i])
		if len(encoded) > hrana.StatementBytesMax {
			return nil, newError(codeTooBig, nil, fmt.Sprintf("the statement and its arguments need %d bytes, but a "+
				"request is limited to 32 MiB; split the data into smaller values", len(encoded)))
		}
		calls = append(calls, call{statement: encoded, kind: statement.Kind, canRunLocally: statement.CanRunLocally})
	}
	return calls, nil
}

// encodeStatement encodes a statement with a value for each of its parameters.
//
// A Go string can contain any bytes, but JSON cannot. Such a string is sent as a BLOB, which the statement converts
// back to text. The unary plus removes the affinity of the cast, so that comparisons work as they do with a parameter.
func encodeStatement(statement sqltext.Statement, values []driver.Value) hrana.Statement {
	if !slices.ContainsFunc(values, isInvalidText) {
		return hrana.EncodeStatement(statement.SQL, values...)
	}
	sendable := slices.Clone(values)
	sql := statement.ReplaceParameters(func(index int, parameter string) string {
		if !isInvalidText(values[index]) {
			return parameter
		}
		sendable[index] = []byte(values[index].(string))
		return "(+CAST(" + parameter + " AS TEXT))"
	})
	return hrana.EncodeStatement(sql, sendable...)
}

func isInvalidText(value driver.Value) bool {
	text, isText := value.(string)
	return isText && !utf8.ValidString(text)
}
