// Package sqltext scans SQL text for what the driver needs before it sends a statement: where the statement ends, its
// kind and its parameters.
//
// This package is not a parser. The kind only selects the endpoint and shows whether a request may commit. The server
// decides whether a statement is valid, and reports whether a transaction is open.
package sqltext

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// parametersMax is SQLite's limit for the number of parameters, SQLITE_MAX_VARIABLE_NUMBER.
const parametersMax = 32766

// Kind is what a statement does.
type Kind int

// The kinds of statements.
const (
	Other     Kind = iota // anything else, such as CREATE TABLE, PRAGMA or ROLLBACK TO
	Query                 // SELECT, VALUES or EXPLAIN
	DML                   // INSERT, REPLACE, UPDATE or DELETE
	Begin                 // BEGIN
	Commit                // COMMIT or END
	Rollback              // ROLLBACK, without TO
	Savepoint             // SAVEPOINT
	Release               // RELEASE
)

var kindsByVerb = map[string]Kind{
	"SELECT": Query, "VALUES": Query, "EXPLAIN": Query,
	"INSERT": DML, "REPLACE": DML, "UPDATE": DML, "DELETE": DML,
	"BEGIN": Begin, "COMMIT": Commit, "END": Commit, "ROLLBACK": Rollback,
	"SAVEPOINT": Savepoint, "RELEASE": Release,
}

// A Statement is one SQL statement.
type Statement struct {
	// SQL is the text, without the final semicolon.
	SQL  string
	Kind Kind
	// CanRunLocally is true for BEGIN READONLY and for a PRAGMA, which seldom writes. Like a query, they need no leader.
	CanRunLocally bool
	// Parameters has an element for each of SQLite's parameter numbers: the name without its prefix, or "" for a
	// parameter such as ? or ?3.
	Parameters []string

	placeholders []placeholder
}

// A placeholder is one occurrence of a parameter in Statement.SQL.
type placeholder struct {
	start, end int
	index      int // into Statement.Parameters
}

// Split returns the statements in sql, and skips empty statements.
func Split(sql string) ([]Statement, error) {
	if !utf8.ValidString(sql) {
		return nil, errors.New("the SQL text is not valid UTF-8; pass such data as an argument")
	}
	// SQLite ignores the text after a NUL character, so the statements there must not run.
	if strings.Contains(sql, "\x00") {
		return nil, errors.New("the SQL text contains a NUL character; pass such data as an argument")
	}
	var statements []Statement
	var tokens []token
	flush := func() error {
		if len(tokens) == 0 {
			return nil
		}
		statement, err := newStatement(sql, tokens)
		statements, tokens = append(statements, statement), tokens[:0]
		return err
	}
	for t := range tokenize(sql) {
		if !t.is(";") || isInsideTrigger(tokens) {
			tokens = append(tokens, t)
		} else if err := flush(); err != nil {
			return nil, err
		}
	}
	if err := flush(); err != nil {
		return nil, err
	}
	return statements, nil
}

// HasQuestionMark reports whether the statement has a parameter such as ? or ?3.
func (s Statement) HasQuestionMark() bool {
	return slices.ContainsFunc(s.placeholders, func(p placeholder) bool { return s.SQL[p.start] == '?' })
}

// ReplaceParameters returns s.SQL with each occurrence of a parameter replaced by the result of replace, which receives
// the index into s.Parameters and the original text, such as ":id".
func (s Statement) ReplaceParameters(replace func(index int, text string) string) string {
	var sql strings.Builder
	end := 0
	for _, p := range s.placeholders {
		sql.WriteString(s.SQL[end:p.start])
		sql.WriteString(replace(p.index, s.SQL[p.start:p.end]))
		end = p.end
	}
	sql.WriteString(s.SQL[end:])
	return sql.String()
}

// isInsideTrigger reports whether tokens are an unfinished CREATE TRIGGER statement, whose body contains semicolons. A
// trigger ends with "; END". See https://sqlite.org/c3ref/complete.html.
func isInsideTrigger(tokens []token) bool {
	rest := skipKeywords(tokens, "EXPLAIN", "QUERY", "PLAN")
	if len(rest) == 0 || !rest[0].is("CREATE") {
		return false
	}
	rest = skipKeywords(rest[1:], "TEMP", "TEMPORARY")
	if len(rest) == 0 || !rest[0].is("TRIGGER") {
		return false
	}
	last := len(tokens) - 1
	return !tokens[last-1].is(";") || !tokens[last].is("END")
}

func skipKeywords(tokens []token, keywords ...string) []token {
	for len(tokens) > 0 && slices.ContainsFunc(keywords, tokens[0].is) {
		tokens = tokens[1:]
	}
	return tokens
}

// newStatement numbers the parameters as SQLite does. See https://sqlite.org/lang_expr.html#varparam.
func newStatement(sql string, tokens []token) (Statement, error) {
	start := tokens[0].start
	s := Statement{SQL: sql[start:tokens[len(tokens)-1].end()], Kind: classify(tokens)}
	isReadOnly := func(t token) bool { return t.is("READONLY") }
	s.CanRunLocally = tokens[0].is("PRAGMA") || s.Kind == Begin && slices.ContainsFunc(tokens, isReadOnly)
	indexesByName := map[string]int{}
	for _, t := range tokens {
		if !t.isParameter() {
			continue
		}
		index := len(s.Parameters)
		switch known, isKnown := indexesByName[t.text]; {
		case isKnown:
			index = known
		case t.text == "?":
			s.Parameters = append(s.Parameters, "")
		case t.text[0] == '?':
			number, err := strconv.Atoi(t.text[1:])
			if err != nil || number < 1 || number > parametersMax {
				return Statement{}, fmt.Errorf("variable number must be between ?1 and ?%d", parametersMax)
			}
			index = number - 1
			s.Parameters = append(s.Parameters, make([]string, max(number-len(s.Parameters), 0))...)
		default:
			indexesByName[t.text] = index
			s.Parameters = append(s.Parameters, t.text[1:])
		}
		s.placeholders = append(s.placeholders, placeholder{t.start - start, t.end() - start, index})
	}
	return s, nil
}

func classify(tokens []token) Kind {
	verb := tokens[0]
	if verb.is("WITH") {
		verb = findVerbAfterCTEs(tokens)
	}
	kind := kindsByVerb[strings.ToUpper(verb.text)]
	if (kind == Commit || kind == Rollback) && !isPlainTransactionEnd(tokens) {
		return Other
	}
	return kind
}

// isPlainTransactionEnd reports whether only "[TRANSACTION [name]]" follows the verb.
func isPlainTransactionEnd(tokens []token) bool {
	return len(tokens) == 1 || len(tokens) <= 3 && tokens[1].is("TRANSACTION")
}

// findVerbAfterCTEs returns the first token after the common table expressions of a statement that starts with WITH.
func findVerbAfterCTEs(tokens []token) token {
	depth := 0
	for i, t := range tokens[1:] {
		followsParenthesis := tokens[i].is(")")
		switch {
		case depth == 0 && followsParenthesis && !t.is(",") && !t.is("AS"):
			return t
		case t.is("("):
			depth++
		case t.is(")"):
			depth--
		}
	}
	return tokens[0]
}
