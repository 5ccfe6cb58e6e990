// Command bank migrates its schema with goose, and transfers money between two accounts with GORM.
//
// usage: go run . URL TRANSFER_ID FROM TO AMOUNT
//
// A transfer is applied at most once per ID, so it is safe to repeat the command after any error.
package main

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	"github.com/pressly/goose/v3"
	"gorm.io/driver/sqlite"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	"quorlite"
)

//go:embed migrations/*.sql
var files embed.FS

// An Account has a balance in cents.
type Account struct {
	ID      int64
	Owner   string
	Balance int64
}

// A Transfer records a payment. Its ID is chosen by the caller.
type Transfer struct {
	ID            string
	SourceID      int64
	DestinationID int64
	Amount        int64
	CreatedAt     time.Time
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 6 {
		log.Fatal("usage: go run . URL TRANSFER_ID FROM TO AMOUNT")
	}
	amount, err := strconv.ParseInt(os.Args[5], 10, 64)
	if err != nil {
		log.Fatalf("invalid amount: %v", err)
	}
	if err := run(context.Background(), os.Args[1], order{os.Args[2], os.Args[3], os.Args[4], amount}); err != nil {
		log.Fatal(err)
	}
}

// An order is a request to transfer money between the accounts of two owners.
type order struct {
	id, from, to string
	amount       int64
}

func run(ctx context.Context, url string, o order) error {
	pool, err := sql.Open("quorlite", url)
	if err != nil {
		return err
	}
	defer pool.Close()
	if err := migrate(ctx, pool); err != nil {
		return fmt.Errorf("could not migrate the schema: %w", err)
	}

	db, err := gorm.Open(sqlite.New(sqlite.Config{Conn: pool}), &gorm.Config{TranslateError: true})
	if err != nil {
		return err
	}
	db = db.Session(&gorm.Session{Context: ctx, Logger: logger.Discard})

	var left int64
	err = retry(func() error {
		return db.Transaction(func(tx *gorm.DB) (err error) {
			left, err = transfer(tx, o)
			return err
		})
	})
	switch {
	case errors.Is(err, gorm.ErrDuplicatedKey):
		fmt.Printf("transfer %s was already applied\n", o.id)
	case err != nil:
		return err
	default:
		fmt.Printf("%s has %d left\n", o.from, left)
	}
	return nil
}

func migrate(ctx context.Context, pool *sql.DB) error {
	migrations, err := fs.Sub(files, "migrations")
	if err != nil {
		return err
	}
	provider, err := goose.NewProvider(goose.DialectSQLite3, pool, migrations)
	if err != nil {
		return err
	}
	_, err = provider.Up(ctx)
	return err
}

// transfer applies an order, and returns the new balance of its source account.
func transfer(tx *gorm.DB, o order) (int64, error) {
	var source, destination Account
	if err := tx.Take(&source, "owner = ?", o.from).Error; err != nil {
		return 0, fmt.Errorf("could not find the account of %s: %w", o.from, err)
	}
	if err := tx.Take(&destination, "owner = ?", o.to).Error; err != nil {
		return 0, fmt.Errorf("could not find the account of %s: %w", o.to, err)
	}
	record := Transfer{ID: o.id, SourceID: source.ID, DestinationID: destination.ID, Amount: o.amount}
	if err := tx.Create(&record).Error; err != nil {
		return 0, err
	}
	if source.ID == destination.ID {
		return 0, errors.New("the source and the destination are the same account")
	}
	if source.Balance < o.amount {
		return 0, fmt.Errorf("%s has only %d", o.from, source.Balance)
	}

	// The transaction is serializable, so writing back a balance cannot lose a concurrent update.
	source.Balance -= o.amount
	destination.Balance += o.amount
	return source.Balance, tx.Save([]Account{source, destination}).Error
}

// retry runs a transaction until it succeeds, or fails for a reason other than a conflict or a node failure.
func retry(transaction func() error) error {
	for attempt := 1; ; attempt++ {
		err := transaction()
		if attempt == 10 || !errors.Is(err, quorlite.ErrRetryTransaction) {
			return err
		}
		time.Sleep(rand.N(5 * time.Millisecond << attempt))
	}
}
