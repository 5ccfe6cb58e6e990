// The workloads of tests/harness/benchmark_drivers.py, for our Go driver and pgx, both through database/sql.
package main

import (
	"bytes"
	"crypto/rand"
	"database/sql"
	"fmt"
	"log"
	"os"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "quorlite"
)

var workloads = map[string]func(db *sql.DB, count int) (total int){
	"point":       queryPoints,
	"transaction": runTransactions,
	"insert":      insertRows,
	"rows":        readRows,
	"blobs":       copyBlobs,
}

type item struct {
	id         int
	name, note string
	price      float64
}

func main() {
	driver, url := "quorlite", "http://"+os.Args[2]
	if os.Args[1] == "postgresql" {
		driver, url = "pgx", "postgresql://postgres@"+os.Args[2]+"/postgres?sslmode=disable"
	}
	db := must(sql.Open(driver, url))
	for {
		var name string
		var count int
		if _, err := fmt.Scan(&name, &count); err != nil {
			return
		}
		fmt.Println(workloads[name](db, count))
	}
}

func queryPoints(db *sql.DB, count int) (total int) {
	for key := 1; key <= count; key++ {
		var found item
		row := db.QueryRow("SELECT id, name, price, note FROM item WHERE id = $1", key)
		check(row.Scan(&found.id, &found.name, &found.price, &found.note))
		total += found.id
	}
	return total
}

func runTransactions(db *sql.DB, count int) (total int) {
	for key := 1; key <= count; key++ {
		var id, balance int
		tx := must(db.Begin())
		must(tx.Exec("UPDATE account SET balance = balance - 1 WHERE id = $1", key))
		must(tx.Exec("UPDATE account SET balance = balance + 1 WHERE id = $1", key+1))
		check(tx.QueryRow("SELECT id, balance FROM account WHERE id = $1", key).Scan(&id, &balance))
		check(tx.Commit())
		total += id
	}
	return total
}

// insertRows sends one statement per row, because database/sql has no batches.
func insertRows(db *sql.DB, count int) (total int) {
	tx := must(db.Begin())
	insert := must(tx.Prepare("INSERT INTO new_item VALUES ($1, $2, $3, $4)"))
	for key := 1; key <= count; key++ {
		must(insert.Exec(key, fmt.Sprint("item ", key), float64(key)+0.5, "a note of about forty characters in all"))
	}
	check(tx.Commit())
	check(db.QueryRow("SELECT sum(id) FROM new_item").Scan(&total))
	return total
}

func readRows(db *sql.DB, count int) (total int) {
	rows := must(db.Query("SELECT id, name, price, note FROM item WHERE id <= $1", count))
	var found item
	for rows.Next() {
		check(rows.Scan(&found.id, &found.name, &found.price, &found.note))
		total += found.id
	}
	check(rows.Err())
	return total
}

func copyBlobs(db *sql.DB, count int) (total int) {
	blob := make([]byte, 64*1024)
	rand.Read(blob)
	for key := 1; key <= count; key++ {
		var content []byte
		must(db.Exec("INSERT INTO file VALUES ($1, $2)", key, blob))
		check(db.QueryRow("SELECT content FROM file WHERE id = $1", key).Scan(&content))
		if bytes.Equal(content, blob) {
			total += key
		}
	}
	return total
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
