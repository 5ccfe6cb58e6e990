package quorlite

// SQLite numbers the parameters of a statement in the order in which they first appear, and treats $2 as a name like
// any other. In "SET role = $2 WHERE id = $1", $2 is therefore parameter 1. PostgreSQL's drivers and modernc.org/sqlite
// bind $2 to the second argument anyway, and so does this driver. github.com/mattn/go-sqlite3 binds it to the first.

import (
	"database/sql/driver"
	"fmt"
	"strconv"
	"strings"

	"quorlite/internal/sqltext"
)

// arguments are the values for the parameters of one call.
//
// A named argument fills every parameter with that name, in all statements. The other parameters are positional. As in
// go-sqlite3, unused arguments are ignored.
type arguments struct {
	named      map[string]driver.Value
	positional []driver.NamedValue
}

func newArguments(args []driver.NamedValue, format timeFormat) (arguments, error) {
	a := arguments{named: map[string]driver.Value{}}
	for _, arg := range args {
		value, err := toSQLiteValue(arg.Value, format)
		switch {
		case err != nil:
			return arguments{}, fmt.Errorf("could not bind argument %d: %w", arg.Ordinal, err)
		case arg.Name == "":
			a.positional = append(a.positional, driver.NamedValue{Ordinal: arg.Ordinal, Value: value})
		default:
			a.named[arg.Name] = value
		}
	}
	return a, nil
}

// assign returns the values for the parameters of each statement.
func (a arguments) assign(statements []sqltext.Statement, c *config) ([][]driver.Value, error) {
	switch {
	case c.bindsInOrder:
		return a.assignInOrder(statements, checkStandInNumber)
	case a.areAllNumbered(statements):
		return a.assignByNumber(statements)
	default:
		return a.assignInOrder(statements, checkMixedNumber)
	}
}

// areAllNumbered reports whether every positional parameter has a form such as $2.
func (a arguments) areAllNumbered(statements []sqltext.Statement) bool {
	for _, statement := range statements {
		if statement.HasQuestionMark() {
			return false
		}
		for _, name := range statement.Parameters {
			_, isNamed := a.named[name]
			if _, isNumbered := parameterNumber(name); !isNamed && !isNumbered {
				return false
			}
		}
	}
	return true
}

// assignByNumber binds $2 to the second argument of the call, in every statement.
func (a arguments) assignByNumber(statements []sqltext.Statement) ([][]driver.Value, error) {
	byOrdinal := make(map[int]driver.Value, len(a.positional))
	for _, arg := range a.positional {
		byOrdinal[arg.Ordinal] = arg.Value
	}
	values := make([][]driver.Value, len(statements))
	numberMax, statementsWithNumbers := 0, map[int]bool{}
	for i, statement := range statements {
		for _, name := range statement.Parameters {
			value, ok := a.named[name]
			if number, isNumbered := parameterNumber(name); isNumbered {
				value, ok = byOrdinal[number]
				numberMax, statementsWithNumbers[i] = max(numberMax, number), true
			}
			if !ok {
				return nil, fmt.Errorf("not enough arguments: parameter $%s has no value", name)
			}
			values[i] = append(values[i], value)
		}
	}
	// With two arguments, "…$1; …$1" was written for go-sqlite3, where each statement starts again at $1.
	if len(statementsWithNumbers) > 1 && len(a.positional) > numberMax {
		return nil, fmt.Errorf("too many arguments: the highest parameter is $%d; number the parameters across all "+
			"statements of the call", numberMax)
	}
	return values, nil
}

// A position describes which argument a parameter receives if parameters take their arguments in order. Both fields
// start at 1.
type position struct {
	inCall      int // among all arguments
	inStatement int // among the positional arguments of the statement
}

// assignInOrder binds each positional parameter to the next positional argument. checkNumber can reject that for a
// parameter such as $2.
func (a arguments) assignInOrder(
	statements []sqltext.Statement, checkNumber func(number int, p position) error,
) ([][]driver.Value, error) {
	values := make([][]driver.Value, len(statements))
	remaining := a.positional
	for i, statement := range statements {
		taken := 0
		for index, name := range statement.Parameters {
			if value, isNamed := a.named[name]; isNamed {
				values[i] = append(values[i], value)
				continue
			}
			if taken == len(remaining) {
				return nil, newMissingArgumentError(index, name)
			}
			arg := remaining[taken]
			taken++
			if number, isNumbered := parameterNumber(name); isNumbered {
				if err := checkNumber(number, position{inCall: arg.Ordinal, inStatement: taken}); err != nil {
					return nil, err
				}
			}
			values[i] = append(values[i], arg.Value)
		}
		remaining = remaining[taken:]
	}
	return values, nil
}

// checkMixedNumber rejects a call such as "SELECT $2, ?", where it is unclear which argument belongs to the "?".
func checkMixedNumber(number int, p position) error {
	if number != p.inCall {
		return fmt.Errorf("parameter $%d is in the position of argument %d, in a call that also has other kinds of "+
			"parameters; use only $1, $2 and so on", number, p.inCall)
	}
	return nil
}

// parameterNumber returns the number of a parameter such as $2 or :2, given its name without the prefix. To SQLite, a
// PostgreSQL cast such as $2::text is part of the name.
func parameterNumber(name string) (number int, isNumbered bool) {
	digits, _, _ := strings.Cut(name, "::")
	if digits == "" || strings.Trim(digits, "0123456789") != "" {
		return 0, false
	}
	// After an overflow, the result is the largest int, which has no argument either.
	number, _ = strconv.Atoi(digits)
	return number, true
}

func newMissingArgumentError(index int, name string) error {
	if name == "" {
		return fmt.Errorf("not enough arguments: parameter %d has no value", index+1)
	}
	return fmt.Errorf("not enough arguments: parameter %q has no value", name)
}
