package hrana

import (
	"bytes"
	"database/sql/driver"
	"encoding/base64"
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

// A cell is one encoded value of a row.
type cell struct {
	Type   string          `json:"type"`
	Value  json.RawMessage `json:"value"`
	Base64 string          `json:"base64"`
}

// decodeRow stores nil, an int64, a float64, a string or a []byte in each element of dest.
func decodeRow(cells []cell, dest []driver.Value) error {
	if len(cells) != len(dest) {
		return fmt.Errorf("received a row with %d values instead of %d", len(cells), len(dest))
	}
	for i, c := range cells {
		value, err := c.decode()
		if err != nil {
			return fmt.Errorf("could not decode column %d: %w", i+1, err)
		}
		dest[i] = value
	}
	return nil
}

func (c cell) decode() (driver.Value, error) {
	switch c.Type {
	case "null":
		return nil, nil
	case "integer":
		return strconv.ParseInt(string(bytes.Trim(c.Value, `"`)), 10, 64)
	case "float":
		value, err := strconv.ParseFloat(string(c.Value), 64)
		if math.IsInf(value, 0) {
			// The server encodes an infinity as a number that is out of range.
			return value, nil
		}
		return value, err
	case "text":
		return c.decodeText()
	case "blob":
		return base64.RawStdEncoding.DecodeString(c.Base64)
	default:
		return nil, fmt.Errorf("unknown value type %q", c.Type)
	}
}

func (c cell) decodeText() (string, error) {
	if c.Value == nil {
		// The text is not valid UTF-8.
		data, err := base64.RawStdEncoding.DecodeString(c.Base64)
		return string(data), err
	}
	var text string
	err := json.Unmarshal(c.Value, &text)
	return text, err
}
