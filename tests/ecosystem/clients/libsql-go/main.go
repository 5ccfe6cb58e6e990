// Runs the commands of checklist.py on a connection of libSQL's database/sql driver.
//
// usage: client-libsql-go http|websocket URL
package main

import (
	"bufio"
	"context"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"

	_ "github.com/tursodatabase/libsql-client-go/libsql"
)

type command struct {
	Run                     string
	Args                    []map[string]any
	Begin, Commit, Rollback bool
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func decode(value map[string]any) any {
	if digits, ok := value["integer"]; ok {
		integer, err := strconv.ParseInt(digits.(string), 10, 64)
		must(err)
		return integer
	}
	if digits, ok := value["blob"]; ok {
		bytes, err := hex.DecodeString(digits.(string))
		must(err)
		return bytes
	}
	for _, plain := range value {
		return plain
	}
	return nil
}

func encode(value any) any {
	switch value := value.(type) {
	case int64:
		return map[string]any{"integer": strconv.FormatInt(value, 10)}
	case float64:
		return map[string]any{"real": value}
	case string:
		return map[string]any{"text": value}
	case []byte:
		return map[string]any{"blob": hex.EncodeToString(value)}
	}
	return nil
}

// session is a dedicated connection and its open transaction, if any.
type session struct {
	conn *sql.Conn
	tx   *sql.Tx
}

func (session *session) run(text string, args []any) (rows [][]any, err error) {
	query := session.conn.QueryContext
	if session.tx != nil {
		query = session.tx.QueryContext
	}
	found, err := query(context.Background(), text, args...)
	if err != nil {
		return nil, err
	}
	defer found.Close()
	columns, err := found.Columns()
	if err != nil {
		return nil, err
	}
	rows = [][]any{}
	for found.Next() {
		row, pointers := make([]any, len(columns)), make([]any, len(columns))
		for i := range row {
			pointers[i] = &row[i]
		}
		if err = found.Scan(pointers...); err != nil {
			return nil, err
		}
		for i := range row {
			row[i] = encode(row[i])
		}
		rows = append(rows, row)
	}
	return rows, found.Err()
}

func (session *session) handle(command command) (response map[string]any, err error) {
	response = map[string]any{}
	switch tx := session.tx; {
	case command.Begin:
		session.tx, err = session.conn.BeginTx(context.Background(), nil)
	case command.Commit:
		session.tx = nil
		err = tx.Commit()
	case command.Rollback:
		session.tx = nil
		err = tx.Rollback()
	default:
		args := make([]any, len(command.Args))
		for i, value := range command.Args {
			args[i] = decode(value)
		}
		response["rows"], err = session.run(command.Run, args)
	}
	return response, err
}

func main() {
	url := os.Args[2]
	if os.Args[1] == "websocket" {
		url = strings.Replace(url, "http", "ws", 1)
	}
	if token := os.Getenv("QUORLITE_TOKEN"); token != "" {
		url += "?authToken=" + token
	}
	db, err := sql.Open("libsql", url)
	must(err)
	conn, err := db.Conn(context.Background())
	must(err)
	session := session{conn: conn}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		var command command
		must(json.Unmarshal(lines.Bytes(), &command))
		response, err := session.handle(command)
		if err != nil {
			response = map[string]any{"error": err.Error()}
		}
		line, err := json.Marshal(response)
		must(err)
		fmt.Println(string(line))
	}
}
