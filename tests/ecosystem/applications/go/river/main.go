// Command river runs the job queue River. Each round inserts an order together with a job, and waits until a worker in
// any of the processes has shipped the order.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riversqlite"
	"github.com/riverqueue/river/rivermigrate"
	"github.com/riverqueue/river/rivertype"

	"applications/workflow"
	_ "quorlite"
)

const pollInterval = 100 * time.Millisecond

type shipArgs struct {
	Order string `json:"order"`
}

func (shipArgs) Kind() string { return "ship" }

type shipWorker struct {
	river.WorkerDefaults[shipArgs]
	db *sql.DB
}

// Work completes the job in the transaction that ships the order, so an order is never shipped twice.
func (w *shipWorker) Work(ctx context.Context, job *river.Job[shipArgs]) error {
	tx, err := w.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	const ship = "UPDATE orders SET shipments = shipments + 1 WHERE name = ?"
	if _, err := tx.ExecContext(ctx, ship, job.Args.Order); err != nil {
		return err
	}
	if _, err := river.JobCompleteTx[*riversqlite.Driver](ctx, tx, job); err != nil {
		return err
	}
	return tx.Commit()
}

type application struct {
	ctx       context.Context
	db        *sql.DB
	client    *river.Client[*sql.Tx]
	isStarted bool
}

func main() {
	db, err := sql.Open("quorlite", workflow.DatabaseURL)
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	workers := river.NewWorkers()
	river.AddWorker(workers, &shipWorker{db: db})
	client, err := river.NewClient(riversqlite.New(db), &river.Config{
		Logger:  slog.Default(),
		Queues:  map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 2}},
		Workers: workers,
	})
	if err != nil {
		log.Fatal(err)
	}

	app := &application{ctx: context.Background(), db: db, client: client}
	workflow.Main(app)
	// Another process may be waiting for a job that this process is running.
	if err := client.Stop(app.ctx); err != nil {
		log.Fatal(err)
	}
}

// SetUp runs River's migrations in both directions. They rebuild tables, and use a TEMP trigger.
func (a *application) SetUp() error {
	migrator, err := rivermigrate.New(riversqlite.New(a.db), nil)
	if err != nil {
		return err
	}
	if _, err := migrator.Migrate(a.ctx, rivermigrate.DirectionUp, nil); err != nil {
		return err
	}
	removeAll := &rivermigrate.MigrateOpts{TargetVersion: -1}
	if _, err := migrator.Migrate(a.ctx, rivermigrate.DirectionDown, removeAll); err != nil {
		return err
	}
	if _, err := migrator.Migrate(a.ctx, rivermigrate.DirectionUp, nil); err != nil {
		return err
	}
	_, err = a.db.Exec("CREATE TABLE orders (name TEXT PRIMARY KEY, shipments INTEGER NOT NULL DEFAULT 0)")
	return err
}

func (a *application) RunRound(name string) error {
	if !a.isStarted {
		if err := a.client.Start(a.ctx); err != nil {
			return err
		}
		a.isStarted = true
	}
	id, err := a.placeOrder(name)
	if err != nil {
		return err
	}
	for {
		job, err := a.client.JobGet(a.ctx, id)
		switch {
		case err != nil:
			return err
		case job.State != rivertype.JobStateCompleted:
			time.Sleep(pollInterval)
		case len(job.Errors) > 0:
			// River has hidden the error by running the job again.
			return fmt.Errorf("an attempt of the job failed: %s", job.Errors[0].Error)
		default:
			return nil
		}
	}
}

// placeOrder returns the ID of the order's job.
func (a *application) placeOrder(name string) (int64, error) {
	tx, err := a.db.BeginTx(a.ctx, nil)
	if err != nil {
		return 0, err
	}
	defer tx.Rollback()
	if _, err := tx.Exec("INSERT INTO orders (name) VALUES (?)", name); err != nil {
		return 0, err
	}
	inserted, err := a.client.InsertTx(a.ctx, tx, shipArgs{Order: name}, nil)
	if err != nil {
		return 0, err
	}
	return inserted.Job.ID, tx.Commit()
}

func (a *application) Verify(names []string) error {
	const query = `SELECT shipments, (SELECT count(*) FROM river_job WHERE args ->> 'order' = name AND state = 'completed')
		FROM orders WHERE name = ?`
	for _, name := range names {
		var shipments, jobs int
		if err := a.db.QueryRow(query, name).Scan(&shipments, &jobs); err != nil {
			return fmt.Errorf("could not find the order %s: %w", name, err)
		}
		if shipments != 1 || jobs != 1 {
			return fmt.Errorf("the order %s has %d shipments and %d completed jobs", name, shipments, jobs)
		}
	}
	return nil
}
