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
//
// A named argument fills every parameter with that name, in all statements. The other parameters take the positional
// arguments in order. As in go-sqlite3, unused arguments are ignored.
func bindArguments(statements []sqltext.Statement, args []driver.NamedValue) ([]call, error) {
	var positional []driver.Value
	named := map[string]driver.Value{}
	for _, arg := range args {
		value, err := toSQLiteValue(arg.Value)
		switch {
		case err != nil:
			return nil, fmt.Errorf("could not bind argument %d: %w", arg.Ordinal, err)
		case arg.Name == "":
			positional = append(positional, value)
		default:
			named[arg.Name] = value
		}
	}

	calls := make([]call, 0, len(statements))
	for _, statement := range statements {
		values := make([]driver.Value, len(statement.Parameters))
		for i, name := range statement.Parameters {
			value, isNamed := named[name]
			switch {
			case isNamed:
				values[i] = value
			case len(positional) > 0:
				values[i], positional = positional[0], positional[1:]
			default:
				return nil, newMissingArgumentError(i, name)
			}
		}
		encoded := encodeStatement(statement, values)
		if len(encoded) > hrana.StatementBytesMax {
			return nil, newError(codeTooBig, nil, fmt.Sprintf("the statement and its arguments need %d bytes, but a "+
				"request is limited to 32 MiB; split the data into smaller values", len(encoded)))
		}
		calls = append(calls, call{statement: encoded, kind: statement.Kind})
	}
	return calls, nil
}

func newMissingArgumentError(index int, name string) error {
	if name == "" {
		return fmt.Errorf("not enough arguments: parameter %d has no value", index+1)
	}
	return fmt.Errorf("not enough arguments: parameter %q has no value", name)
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
