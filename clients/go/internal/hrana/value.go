package hrana

import (
	"bytes"
	"database/sql/driver"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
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
	if err := json.Unmarshal(row, &rowDecoder{dest}); err != nil {
		return fmt.Errorf("could not decode a row: %w", err)
	}
	return nil
}

// A rowDecoder reads a row in one pass. By default, package json would convert every number to a float64.
type rowDecoder struct {
	dest []driver.Value
}

// UnmarshalJSONFrom implements [json.UnmarshalerFrom].
func (r *rowDecoder) UnmarshalJSONFrom(decoder *jsontext.Decoder) error {
	_, err := decoder.ReadToken()
	for i := 0; err == nil && i < len(r.dest); i++ {
		r.dest[i], err = readValue(decoder)
	}
	if err != nil {
		return err
	}
	if decoder.PeekKind() != ']' {
		return fmt.Errorf("expected only %d values", len(r.dest))
	}
	_, err = decoder.ReadToken()
	return err
}

func readValue(decoder *jsontext.Decoder) (driver.Value, error) {
	if decoder.PeekKind() == '{' {
		return readObject(decoder)
	}
	switch data, err := decoder.ReadValue(); {
	case err != nil || data.Kind() == 'n':
		return nil, err
	case data.Kind() == '"':
		text, err := unquote(data)
		return string(text), err
	case bytes.ContainsAny(data, ".eE"):
		return strconv.ParseFloat(string(data), 64)
	default:
		return strconv.ParseInt(string(data), 10, 64)
	}
}

// unquote returns the text of a valid JSON string, without a copy if possible.
func unquote(data jsontext.Value) ([]byte, error) {
	if bytes.IndexByte(data, '\\') < 0 {
		return data[1 : len(data)-1], nil
	}
	return jsontext.AppendUnquote(nil, data)
}

func readObject(decoder *jsontext.Decoder) (driver.Value, error) {
	var object struct {
		Blob []byte `json:"blob"`
		Text []byte `json:"text"` // not valid UTF-8
		Real string `json:"real"`
	}
	switch err := json.UnmarshalDecode(decoder, &object); {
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
		return nil, errors.New("unknown kind of value")
	}
}
