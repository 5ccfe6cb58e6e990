// Command exchange stores a timestamp with the Go driver, and prints each client's timestamp in Unix microseconds.
package main

import (
	"database/sql"
	"fmt"
	"log"
	"os"
	"time"

	_ "quorlite"
)

func main() {
	db, err := sql.Open("quorlite", os.Args[1])
	check(err)
	_, err = db.Exec("INSERT INTO event VALUES ('go', ?)", time.Date(2024, 7, 1, 13, 14, 15, 123456000, time.Local))
	check(err)
	rows, err := db.Query("SELECT client, at FROM event ORDER BY client")
	check(err)
	for rows.Next() {
		var client string
		var at time.Time
		check(rows.Scan(&client, &at))
		fmt.Println(client, at.UnixMicro())
	}
	check(rows.Err())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
