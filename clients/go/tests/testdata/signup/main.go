// Command signup was written for a SQLite file. It registers the same address twice.
package main

import (
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/mattn/go-sqlite3"
)

func main() {
	db, err := sql.Open("sqlite3", "file:"+os.Args[1]+"?_journal_mode=WAL&_fk=1")
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	for range 2 {
		_, err := db.Exec("CREATE TABLE IF NOT EXISTS user (email UNIQUE); INSERT INTO user VALUES ('ada@example.com')")
		var sqliteErr sqlite3.Error
		switch {
		case err == nil:
			fmt.Println("registered")
		case errors.As(err, &sqliteErr) && sqliteErr.ExtendedCode == sqlite3.ErrConstraintUnique:
			fmt.Println("already registered")
		default:
			log.Fatal(err)
		}
	}
}
