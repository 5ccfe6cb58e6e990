// Command exchange is the Go client of test_times.py, which describes its arguments.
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
	for _, text := range os.Args[3:] {
		instant, err := time.Parse(time.RFC3339, text)
		check(err)
		if os.Args[2] == "store" {
			_, err = db.Exec("INSERT INTO event (client, at) VALUES ('go', ?)", instant.Local())
			check(err)
		} else {
			find(db, instant.Local())
		}
	}
}

func find(db *sql.DB, instant time.Time) {
	rows, err := db.Query("SELECT client, at FROM event WHERE at = ? ORDER BY client", instant)
	check(err)
	for rows.Next() {
		var client string
		var at time.Time
		check(rows.Scan(&client, &at))
		fmt.Println(client, at.Format(time.RFC3339Nano))
	}
	check(rows.Err())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
