// Counts rows with the Go driver; see test_distant_replica.py.
package main

import (
	"bufio"
	"context"
	"database/sql"
	"fmt"
	"log"
	"os"

	_ "quorlite"
)

const (
	insert = "INSERT INTO t VALUES (1)"
	count  = "SELECT count(*) FROM t"
)

func main() {
	db := must(sql.Open("quorlite", "http://"+os.Args[1]+"?consistency=none"))
	check(db.Ping())
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(run(db, lines.Text()))
	}
}

func run(db *sql.DB, line string) (rows int) {
	switch line {
	case "write":
		must(db.Exec(insert))
	case "commit":
		tx := must(db.Begin())
		must(tx.Exec(insert))
		check(tx.Commit())
	case "transaction":
		tx := must(db.BeginTx(context.Background(), &sql.TxOptions{ReadOnly: true}))
		check(tx.QueryRow(count).Scan(&rows))
		check(tx.Commit())
		return rows
	}
	check(db.QueryRow(count).Scan(&rows))
	return rows
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
