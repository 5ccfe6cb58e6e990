package quorlite

import (
	"context"
	"database/sql/driver"
	"io"
	"reflect"
	"time"

	"quorlite/internal/hrana"
)

var (
	_ driver.RowsColumnTypeDatabaseTypeName = (*rows)(nil)
	_ driver.RowsColumnTypeNullable         = (*rows)(nil)
	_ driver.RowsColumnTypeScanType         = (*rows)(nil)
)

// A rowSource provides the stored values of a result. It is a complete [hrana.Result] or a [stream].
type rowSource interface {
	Columns() []hrana.Column
	// Next fills dest, or returns io.EOF after the last row.
	Next(dest []driver.Value) error
	Close() error
}

// A stream is a result whose rows may still be arriving. It has its own HTTP connection, so the session can run other
// statements before the stream is closed.
type stream struct {
	*hrana.Cursor
	ctx context.Context // of the query
}

func (s stream) Next(dest []driver.Value) error {
	err := s.Cursor.Next(dest)
	if err == nil || err == io.EOF {
		return err
	}
	return newCursorError(s.ctx, err)
}

// discardRows reads source to its end, because any row can fail, and closes it.
func discardRows(source rowSource) error {
	defer source.Close()
	row := make([]driver.Value, len(source.Columns()))
	for {
		switch err := source.Next(row); err {
		case nil:
		case io.EOF:
			return nil
		default:
			return err
		}
	}
}

// rows converts the values of a rowSource for database/sql.
type rows struct {
	source rowSource
	config *config
}

func (r *rows) Columns() []string {
	var names []string
	for _, column := range r.source.Columns() {
		names = append(names, column.Name)
	}
	return names
}

func (r *rows) Next(dest []driver.Value) error {
	if err := r.source.Next(dest); err != nil {
		return r.config.standIn.convertError(err)
	}
	for i, column := range r.source.Columns() {
		dest[i] = fromSQLiteValue(dest[i], column.DeclaredType, r.config.timeFormat)
		if t, isTime := dest[i].(time.Time); isTime && r.config.standIn.Location != nil {
			dest[i] = t.In(r.config.standIn.Location)
		}
	}
	return nil
}

// Close does not wait for the remaining rows of a stream. The server cancels the query.
func (r *rows) Close() error { return r.source.Close() }

func (r *rows) ColumnTypeDatabaseTypeName(index int) string {
	return r.source.Columns()[index].DeclaredType
}

// ColumnTypeNullable reports that any column may be NULL. An outer join can return NULL even for a NOT NULL column.
func (r *rows) ColumnTypeNullable(int) (nullable, ok bool) { return true, true }

func (r *rows) ColumnTypeScanType(index int) reflect.Type {
	return scanType(r.ColumnTypeDatabaseTypeName(index))
}
