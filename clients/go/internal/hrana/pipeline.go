package hrana

import (
	"database/sql/driver"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
)

// TransactionState is the server's report of whether a session is in a transaction.
type TransactionState int

// The states that a [Response] can report.
const (
	Unreported TransactionState = iota // the server ran out of memory for the response
	Autocommit
	InTransaction
)

// A Response is the response to a pipeline request. Exactly one of Result and Err is set.
type Response struct {
	Baton  string
	State  TransactionState
	Result *Result
	Err    *Error
	// IsResultMissing is true if the statement was executed, and Err reports only that its rows are not available.
	IsResultMissing bool
	// IsSkipped is true if the statement was not executed, and Err belongs to its BEGIN or to the whole request.
	IsSkipped bool
}

// A Result is the complete result of a statement.
type Result struct {
	Cols         []Column         `json:"cols"`
	Rows         []jsontext.Value `json:"rows"`
	RowsAffected int64            `json:"affected_row_count"`
	// LastInsertID is nil unless the statement is an INSERT whose rowid is not withheld.
	LastInsertID *int64 `json:"last_insert_rowid,string"`
	// IsRowIDWithheld means that the connection no longer has a last rowid.
	IsRowIDWithheld bool `json:"row_id_withheld"`
}

// DecodePipeline decodes the response to a request from [EncodePipeline].
func DecodePipeline(body []byte) (*Response, error) {
	var message struct {
		Baton   string `json:"baton"`
		Results []struct {
			Error    *Error `json:"error"`
			Response struct {
				IsAutocommit *bool `json:"is_autocommit"`
				Result       struct {
					StepResults []*Result `json:"step_results"`
					StepErrors  []*Error  `json:"step_errors"`
				} `json:"result"`
			} `json:"response"`
		} `json:"results"`
	}
	if err := json.Unmarshal(body, &message); err != nil {
		return nil, fmt.Errorf("could not decode the response: %w", err)
	}
	if len(message.Results) != 2 || message.Baton == "" {
		return nil, errors.New("could not decode the response: a result or the baton is missing")
	}

	response := &Response{Baton: message.Baton, State: decodeState(message.Results[1].Response.IsAutocommit)}
	batch := message.Results[0]
	results, errs := batch.Response.Result.StepResults, batch.Response.Result.StepErrors
	last := len(results) - 1
	switch {
	case batch.Error != nil:
		response.Err, response.IsSkipped = batch.Error, true
	case last < 0 || len(errs) != len(results):
		return nil, errors.New("could not decode the response: a step is missing")
	case last > 0 && errs[0] != nil:
		response.Err, response.IsSkipped = errs[0], true
	case errs[last] != nil:
		response.Err = errs[last]
		response.IsResultMissing = response.Err.Code == "RESPONSE_TOO_LARGE"
	case results[last] != nil:
		response.Result = results[last]
	default:
		return nil, errors.New("could not decode the response: the statement has neither a result nor an error")
	}
	return response, nil
}

func decodeState(isAutocommit *bool) TransactionState {
	switch {
	case isAutocommit == nil:
		return Unreported
	case *isAutocommit:
		return Autocommit
	default:
		return InTransaction
	}
}

// Columns returns the columns of the result.
func (r *Result) Columns() []Column { return r.Cols }

// Next removes the first row, and decodes it into dest. It returns io.EOF if no rows are left.
func (r *Result) Next(dest []driver.Value) error {
	if len(r.Rows) == 0 {
		return io.EOF
	}
	row := r.Rows[0]
	r.Rows = r.Rows[1:]
	return DecodeRow(row, dest)
}

// Close discards the remaining rows.
func (r *Result) Close() error {
	r.Rows = nil
	return nil
}
