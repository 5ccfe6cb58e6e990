// Package hrana encodes and decodes version 3 of Hrana, the libSQL protocol. It performs no I/O of its own.
//
// Each request contains one statement of the application. A cursor request streams the rows of a query. A pipeline
// request can also begin a transaction, returns the whole result, and reports whether a transaction is open. The server
// stores nothing for a session: each response contains a baton with the session's state, which the client sends with
// its next request to any node.
package hrana

import (
	"database/sql/driver"
	"encoding/base64"
	"encoding/json/jsontext"
	"fmt"
	"math"
	"slices"
	"strconv"
)

// The paths of the endpoints. The parameter selects the encoding of rows that [DecodeRow] reads.
const (
	PipelinePath = "/v3/pipeline?plain_rows"
	CursorPath   = "/v3/cursor?plain_rows"
)

// StatementBytesMax is the size limit for a [Statement]. The server allows 32 MiB for a request, including its baton.
const StatementBytesMax = 32<<20 - 64<<10

// A Statement is the JSON encoding of SQL text and its arguments.
type Statement []byte

// EncodeStatement encodes a statement with positional arguments. Each argument must be nil, an int64, a float64, a
// []byte or a string of valid UTF-8. As in SQLite, NaN becomes NULL.
func EncodeStatement(sql string, args ...driver.Value) Statement {
	out := make([]byte, 0, estimateBytes(sql, args))
	out = appendString(append(out, `{"sql":`...), sql)
	out = append(out, `,"args":[`...)
	for i, arg := range args {
		if i > 0 {
			out = append(out, ',')
		}
		out = appendValue(out, arg)
	}
	return append(out, "]}"...)
}

// estimateBytes returns a size that is enough for most statements, so that a large argument is not copied repeatedly.
func estimateBytes(sql string, args []driver.Value) int {
	sizeBytes := len(sql) + (len(args)+1)*valueOverheadBytes
	for _, arg := range args {
		switch arg := arg.(type) {
		case string:
			sizeBytes += len(arg)
		case []byte:
			sizeBytes += base64.RawStdEncoding.EncodedLen(len(arg))
		}
	}
	return sizeBytes
}

// EncodePipeline returns the body of a request to [PipelinePath]. An empty baton starts a new session.
//
// Unless begin is nil, it runs first, and statement runs only if begin has succeeded.
func EncodePipeline(baton string, begin, statement Statement) []byte {
	// Only a batch distinguishes a statement whose rows are too large from a request that was not executed.
	start := []byte(`,"requests":[{"type":"batch","batch":{"steps":[{"stmt":`)
	if begin != nil {
		start = slices.Concat(start, begin, []byte(`},{"condition":{"type":"ok","step":0},"stmt":`))
	}
	end := []byte(`}]}},{"type":"get_autocommit"}]}`)
	return slices.Concat([]byte(`{"baton":`), encodeBaton(baton), start, statement, end)
}

// EncodeCursor returns the body of a request to [CursorPath]. An empty baton starts a new session.
func EncodeCursor(baton string, statement Statement) []byte {
	return fmt.Appendf(nil, `{"baton":%s,"batch":{"steps":[{"stmt":%s}]}}`, encodeBaton(baton), statement)
}

func encodeBaton(baton string) []byte {
	if baton == "" {
		return []byte("null")
	}
	return appendString(nil, baton)
}

func appendValue(out []byte, value driver.Value) []byte {
	switch value := value.(type) {
	case nil:
		return append(out, `{"type":"null"}`...)
	case int64:
		return fmt.Appendf(out, `{"type":"integer","value":"%d"}`, value)
	case float64:
		if math.IsNaN(value) {
			return appendValue(out, nil)
		}
		return fmt.Appendf(out, `{"type":"float","value":%s}`, formatFloat(value))
	case string:
		out = append(out, `{"type":"text","value":`...)
		return append(appendString(out, value), '}')
	case []byte:
		out = append(out, `{"type":"blob","base64":"`...)
		return append(base64.RawStdEncoding.AppendEncode(out, value), `"}`...)
	default:
		panic(fmt.Sprintf("hrana: the caller must convert an argument of type %T", value))
	}
}

func formatFloat(value float64) string {
	// JSON has no infinities, but these numbers overflow to them.
	switch {
	case math.IsInf(value, 1):
		return "9e999"
	case math.IsInf(value, -1):
		return "-9e999"
	}
	return strconv.FormatFloat(value, 'e', -1, 64)
}

func appendString(out []byte, text string) []byte {
	out, _ = jsontext.AppendQuote(out, text) // The callers have rejected invalid UTF-8.
	return out
}
