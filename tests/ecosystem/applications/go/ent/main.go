// Command ent migrates a schema automatically, and then creates authors with their books in transactions.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"time"

	"github.com/mattn/go-sqlite3"

	"applications/ent/model"
	"applications/ent/model/author"
	"applications/workflow"
)

const booksPerAuthor = 3

type application struct {
	ctx    context.Context
	client *model.Client
}

func main() {
	client, err := model.Open("sqlite3", "file:"+workflow.DatabaseURL+"?cache=shared&_fk=1")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	workflow.Main(application{context.Background(), client})
}

// SetUp migrates twice, so that ent also inspects an existing schema.
func (a application) SetUp() error {
	if err := errors.Join(a.client.Schema.Create(a.ctx), a.client.Schema.Create(a.ctx)); err != nil {
		return err
	}
	err := a.client.Book.Create().SetAuthorID(404).SetTags(nil).Exec(a.ctx)
	return wantConstraintError(err, sqlite3.ErrConstraintForeignKey)
}

func (a application) RunRound(name string) error {
	createdAt := time.Now()
	if err := a.createAuthor(name, createdAt); err != nil {
		return err
	}
	found, err := a.client.Author.Query().Where(author.Name(name)).Only(a.ctx)
	if err != nil {
		return err
	}
	if !found.IsActive || !found.CreatedAt.Equal(createdAt) {
		log.Fatalf("created an active author at %v, but read %v", createdAt, found)
	}
	return wantConstraintError(a.client.Author.Create().SetName(name).Exec(a.ctx), sqlite3.ErrConstraintUnique)
}

func (a application) createAuthor(name string, createdAt time.Time) error {
	tx, err := a.client.Tx(a.ctx)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	created, err := tx.Author.Create().SetName(name).SetCreatedAt(createdAt).Save(a.ctx)
	if err != nil {
		return err
	}
	var books []*model.BookCreate
	for range booksPerAuthor {
		books = append(books, tx.Book.Create().SetAuthor(created).SetTags([]string{name}))
	}
	if err := tx.Book.CreateBulk(books...).Exec(a.ctx); err != nil {
		return err
	}
	if err := created.Update().SetIsActive(true).Exec(a.ctx); err != nil {
		return err
	}
	return tx.Commit()
}

func (a application) Verify(names []string) error {
	authors, err := a.client.Author.Query().WithBooks().All(a.ctx)
	if err != nil {
		return err
	}
	isStored := map[string]bool{}
	for _, found := range authors {
		books := found.Edges.Books
		if !found.IsActive || len(books) != booksPerAuthor || !slices.Equal(books[0].Tags, []string{found.Name}) {
			return fmt.Errorf("%v is incomplete, with the books %v", found, books)
		}
		isStored[found.Name] = true
	}
	for _, name := range names {
		if !isStored[name] {
			return fmt.Errorf("the author %s is missing", name)
		}
	}
	return nil
}

// wantConstraintError checks that both ent and the application recognize err.
func wantConstraintError(err error, code sqlite3.ErrNoExtended) error {
	var sqliteErr sqlite3.Error
	if !model.IsConstraintError(err) || !errors.As(err, &sqliteErr) || sqliteErr.ExtendedCode != code {
		return fmt.Errorf("got the error %v, want the code %d", err, code)
	}
	return nil
}
