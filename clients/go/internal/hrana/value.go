package hrana

import (
	"bytes"
	"database/sql/driver"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
)

// A Column describes a column of a result.
type Column struct {
	Name string `json:"name"`
	// DeclaredType is the type in the table's definition, in upper case. It is empty for an expression.
	DeclaredType string `json:"decltype"`
}

// An Error is an error that the server has reported for a statement.
type Error struct {
	Message string `json:"message"`
	// Code is the name of one of SQLite's primary result codes, or a code of the protocol such as TRANSACTION_UNKNOWN.
	Code string `json:"code"`
	// ExtendedCode is the name of SQLite's extended result code, if there is one.
	ExtendedCode string `json:"extended_code"`
	// ReasonCode is TRANSACTION_LOST if the transaction can be replayed, and LEADER_LOST if the query can be resent.
	ReasonCode string `json:"reason_code"`
}

func (e *Error) Error() string { return e.Message }

// DecodeRow stores nil, an int64, a float64, a string or a []byte in each element of dest.
//
// A row is a plain JSON array, with objects only for the values that JSON cannot represent exactly:
//
//	[null, 1, 1.0, "text", {"blob":"AAE="}, {"text":"/w=="}, {"real":"-Infinity"}]
func DecodeRow(row []byte, dest []driver.Value) error {
	cells := make([]cell, 0, len(dest))
	if err := json.Unmarshal(row, &cells); err != nil {
		return fmt.Errorf("could not decode a row: %w", err)
	}
	if len(cells) != len(dest) {
		return fmt.Errorf("received a row with %d values instead of %d", len(cells), len(dest))
	}
	for i, c := range cells {
		dest[i] = c.value
	}
	return nil
}

// A cell is one value of a row. By default, package json would convert every number to a float64.
type cell struct {
	value driver.Value
}

// UnmarshalJSON receives one valid JSON value.
func (c *cell) UnmarshalJSON(data []byte) (err error) {
	switch first := data[0]; {
	case first == 'n':
		c.value = nil
	case first == '"':
		c.value, err = decodeString(data)
	case first == '{':
		c.value, err = decodeObject(data)
	case bytes.ContainsAny(data, ".eE"):
		c.value, err = strconv.ParseFloat(string(data), 64)
	default:
		c.value, err = strconv.ParseInt(string(data), 10, 64)
	}
	return err
}

func decodeString(data []byte) (string, error) {
	if bytes.IndexByte(data, '\\') < 0 {
		return string(data[1 : len(data)-1]), nil
	}
	var text string
	err := json.Unmarshal(data, &text)
	return text, err
}

func decodeObject(data []byte) (driver.Value, error) {
	var object struct {
		Blob []byte `json:"blob"`
		Text []byte `json:"text"` // not valid UTF-8
		Real string `json:"real"`
	}
	switch err := json.Unmarshal(data, &object); {
	case err != nil:
		return nil, err
	case object.Blob != nil:
		return object.Blob, nil
	case object.Text != nil:
		return string(object.Text), nil
	case object.Real == "Infinity":
		return math.Inf(1), nil
	case object.Real == "-Infinity":
		return math.Inf(-1), nil
	default:
		return nil, fmt.Errorf("unknown value %.50s", data)
	}
}
