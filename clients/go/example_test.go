package quorlite_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"time"

	"quorlite"
)

func Example() {
	db, err := sql.Open("quorlite", "http://localhost:4001")
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	rows, err := db.Query("SELECT id FROM account WHERE balance >= $1", 100)
	if err != nil {
		log.Fatal(err)
	}
	defer rows.Close()
	for rows.Next() {
		var id int
		if err := rows.Scan(&id); err != nil {
			log.Fatal(err)
		}
		fmt.Println(id)
	}
	if err := rows.Err(); err != nil {
		log.Fatal(err)
	}
}

func retry(transaction func() error) error {
	for attempt := 1; ; attempt++ {
		err := transaction()
		if attempt == 10 || !errors.Is(err, quorlite.ErrRetryTransaction) {
			return err
		}
		time.Sleep(rand.N(5 * time.Millisecond << attempt))
	}
}

func runConcurrent(ctx context.Context, db *sql.DB, work func(*sql.Tx) error) error {
	return retry(func() error {
		tx, err := db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelSnapshot})
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if err := work(tx); err != nil {
			return err
		}
		return tx.Commit()
	})
}

func Example_concurrentTransaction() {
	db, err := sql.Open("quorlite", "http://localhost:4001")
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	err = runConcurrent(context.Background(), db, func(tx *sql.Tx) error {
		_, err := tx.Exec("INSERT INTO account (id, balance) VALUES (?, 0)", rand.Int64())
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
}

func ExampleNewConnector() {
	connector, err := quorlite.NewConnector("https://db1:4001,db2:4001,db3:4001?ca_cert=certs/ca.pem",
		quorlite.WithToken(os.Getenv("DATABASE_TOKEN")))
	if err != nil {
		log.Fatal(err)
	}
	db := sql.OpenDB(connector)
	defer db.Close()
}

func ExampleError() {
	db, err := sql.Open("quorlite", "http://localhost:4001")
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	const constraintUnique = 2067
	_, err = db.Exec("INSERT INTO user (email) VALUES (?)", "ada@example.com")
	var sqlErr *quorlite.Error
	if errors.As(err, &sqlErr) && sqlErr.ExtendedCode == constraintUnique {
		log.Print("this address is already registered")
	}
}

func ExampleConnector_Watch() {
	ctx := context.Background()
	connector, err := quorlite.NewConnector("http://db1:4001,db2:4001,db3:4001")
	if err != nil {
		log.Fatal(err)
	}
	defer connector.Close()

	for rows, err := range connector.Watch(ctx, "SELECT id FROM account WHERE balance < ?", 10) {
		if err != nil {
			log.Fatal(err)
		}
		log.Print(rows) // A [][]any, such as [[2] [7]]
	}
}
