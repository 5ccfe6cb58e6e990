// Command contract runs the commands of the repository's tests/drivers/retry_contract on the driver. Its README
// describes them.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"

	"quorlite"
)

type command struct {
	Connect, Execute string
	Close            bool
}

type reply struct {
	Outcome string    `json:"outcome"`
	Rows    [][]int64 `json:"rows,omitempty"`
	Message string    `json:"message,omitempty"`
}

type client struct {
	db   *sql.DB
	conn *sql.Conn
}

func main() {
	var c client
	commands, replies := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var next command
		if err := commands.Decode(&next); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		if err := replies.Encode(newReply(c.run(context.Background(), next))); err != nil {
			log.Fatal(err)
		}
	}
}

func (c *client) run(ctx context.Context, next command) (rows [][]int64, err error) {
	switch {
	case next.Close:
		return nil, errors.Join(c.conn.Close(), c.db.Close())
	case next.Execute != "":
		return c.execute(ctx, next.Execute)
	}
	if c.db, err = sql.Open(quorlite.DriverName, next.Connect); err == nil {
		c.conn, err = c.db.Conn(ctx)
	}
	return nil, err
}

func (c *client) execute(ctx context.Context, query string) ([][]int64, error) {
	rows, err := c.conn.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	var all [][]int64
	for rows.Next() {
		row, pointers := make([]int64, len(columns)), make([]any, len(columns))
		for i := range row {
			pointers[i] = &row[i]
		}
		if err := rows.Scan(pointers...); err != nil {
			return nil, err
		}
		all = append(all, row)
	}
	return all, rows.Err()
}

func newReply(rows [][]int64, err error) reply {
	outcome := "error"
	switch {
	case err == nil:
		return reply{Outcome: "ok", Rows: rows}
	case errors.Is(err, quorlite.ErrRetryTransaction):
		outcome = "retry"
	case errors.Is(err, quorlite.ErrUnavailable):
		outcome = "unavailable"
	case errors.Is(err, quorlite.ErrOutcomeUnknown):
		outcome = "unknown"
	case errors.Is(err, quorlite.ErrResultLost):
		outcome = "result_lost"
	}
	return reply{Outcome: outcome, Message: err.Error()}
}
