package tests

import (
	"database/sql"
	"errors"
	"slices"
	"testing"
	"time"

	"gorm.io/driver/sqlite"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	"quorlite"
	"quorlite/internal/testnode"
)

type Author struct {
	gorm.Model
	Email    string `gorm:"uniqueIndex"`
	Name     string
	IsActive bool
	Born     *time.Time
	Photo    []byte
	Books    []Book `gorm:"constraint:OnDelete:CASCADE"`
}

type Book struct {
	ID       uint
	AuthorID uint
	Title    string
}

// alteredAuthor changes a column, so GORM rebuilds the table.
type alteredAuthor struct {
	gorm.Model
	Name    string `gorm:"not null;default:anonymous"`
	Country string
}

func (alteredAuthor) TableName() string { return "authors" }

type Publisher struct {
	ID uint
}

// constrainedAuthor adds a constraint and an association. GORM then rebuilds the table without disabling foreign keys.
type constrainedAuthor struct {
	gorm.Model
	Name        string `gorm:"check:name <> ''"`
	PublisherID *uint
	Publisher   *Publisher
}

func (constrainedAuthor) TableName() string { return "authors" }

func openGORM(t *testing.T, url string) *gorm.DB {
	t.Helper()
	dialector := sqlite.New(sqlite.Config{DriverName: quorlite.DriverName, DSN: url})
	db, err := gorm.Open(dialector, &gorm.Config{TranslateError: true, Logger: logger.Discard})
	check(t, err)
	pool, err := db.DB()
	check(t, err)
	t.Cleanup(func() { pool.Close() })
	return db
}

// startLibrary creates the author 1 with two books, and returns a database that enforces foreign keys.
func startLibrary(t *testing.T) (url string, db *gorm.DB) {
	t.Helper()
	t.Parallel()
	url = testnode.Start(t, "-fk").URL
	db = openGORM(t, url)
	check(t, db.AutoMigrate(&Author{}, &Book{}))
	check(t, db.Create(&Author{Email: "ada@example.com", Name: "Ada", Books: []Book{{Title: "A"}, {Title: "B"}}}).Error)
	return url, db
}

func wantRows(t *testing.T, db *gorm.DB, table string, want int64) {
	t.Helper()
	var got int64
	check(t, db.Table(table).Count(&got).Error)
	if got != want {
		t.Fatalf("%s has %d rows, want %d", table, got, want)
	}
}

func wantError(t *testing.T, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("got the error %v, want %v", err, target)
	}
}

func TestGORMRoundTrip(t *testing.T) {
	_, db := startLibrary(t)
	born := time.Date(1906, 12, 9, 1, 2, 3, 4, time.FixedZone("EST", -5*3600))
	created := Author{Email: "g@example.com", IsActive: true, Born: &born, Photo: []byte{0, 0xff}, Books: []Book{{}}}
	check(t, db.Create(&created).Error)

	var got Author
	check(t, db.Session(&gorm.Session{PrepareStmt: true}).Preload("Books").First(&got, created.ID).Error)
	if got.ID != 2 || !got.IsActive || !got.Born.Equal(born) || !got.CreatedAt.Equal(created.CreatedAt) ||
		string(got.Photo) != "\x00\xff" || len(got.Books) != 1 || got.Books[0].ID != 3 {
		t.Errorf("got %+v", got)
	}

	if update := db.Model(&Book{}).Where("author_id = ?", 1).Update("title", "C"); update.RowsAffected != 2 {
		t.Errorf("updated %d rows: %v", update.RowsAffected, update.Error)
	}
	check(t, db.Delete(&got).Error)
	wantError(t, db.First(&Author{}, got.ID).Error, gorm.ErrRecordNotFound)
}

func TestGORMTranslatesErrors(t *testing.T) {
	_, db := startLibrary(t)
	wantError(t, db.Create(&Author{Email: "ada@example.com"}).Error, gorm.ErrDuplicatedKey)
	wantError(t, db.Create(&Book{ID: 1, AuthorID: 1}).Error, gorm.ErrDuplicatedKey)
	wantError(t, db.Create(&Book{AuthorID: 9}).Error, gorm.ErrForeignKeyViolated)
	wantError(t, db.Model(&Book{ID: 1}).Update("author_id", 9).Error, gorm.ErrForeignKeyViolated)
}

func TestGORMNestedTransactions(t *testing.T) {
	_, db := startLibrary(t)
	check(t, db.Transaction(func(tx *gorm.DB) error {
		nestedErr := tx.Transaction(func(tx *gorm.DB) error {
			return errors.Join(tx.Create(&Book{AuthorID: 1}).Error, tx.Create(&Book{AuthorID: 9}).Error)
		})
		if nestedErr == nil {
			return errors.New("the nested transaction succeeded")
		}
		return tx.Create(&Book{AuthorID: 1}).Error
	}))
	wantRows(t, db, "books", 3)
}

func TestAutoMigrateAltersATableWithChildRows(t *testing.T) {
	_, db := startLibrary(t)
	check(t, db.AutoMigrate(&Author{}, &Book{}))
	check(t, db.AutoMigrate(&alteredAuthor{}))
	if err := db.Exec("UPDATE authors SET name = NULL").Error; err == nil {
		t.Error("the column was not altered")
	}
	wantRows(t, db, "authors", 1)
	wantRows(t, db, "books", 2)
	wantError(t, db.Create(&Book{AuthorID: 9}).Error, gorm.ErrForeignKeyViolated)
}

func TestAutoMigrateAddsAConstraintToATableWithChildRows(t *testing.T) {
	url, db := startLibrary(t)
	// SQLite would delete the books here. The server rejects the DROP TABLE instead.
	url = wantMigrationAdvice(t, url, db.AutoMigrate(&constrainedAuthor{}))
	wantRows(t, db, "books", 2)

	check(t, openGORM(t, url).AutoMigrate(&constrainedAuthor{}))
	wantError(t, db.Exec("UPDATE authors SET publisher_id = 9").Error, gorm.ErrForeignKeyViolated)
	if err := db.Exec("UPDATE authors SET name = ''").Error; err == nil {
		t.Error("the constraint was not added")
	}
	wantRows(t, db, "books", 2)
}

func TestMigratorDropsAColumnOfATableWithChildRows(t *testing.T) {
	url, db := startLibrary(t)
	check(t, openGORM(t, url+"?foreign_keys=false").Migrator().DropColumn(&Author{}, "Photo"))
	if db.Migrator().HasColumn(&Author{}, "Photo") {
		t.Error("the column was not dropped")
	}
	wantRows(t, db, "books", 2)
}

func TestGORMListsNoSystemTables(t *testing.T) {
	_, db := startLibrary(t)
	tables, err := db.Migrator().GetTables()
	check(t, err)
	slices.Sort(tables)
	if !slices.Equal(tables, []string{"authors", "books", "sqlite_sequence"}) {
		t.Errorf("got the tables %v", tables)
	}
}

type Tag struct {
	ID string
}

func TestGORMConcurrentInsertsWithStringKeys(t *testing.T) {
	_, db := startLibrary(t)
	check(t, db.AutoMigrate(&Tag{}))
	var transactions []*gorm.DB
	for _, id := range []string{"first", "second"} {
		tx := db.Begin(&sql.TxOptions{Isolation: sql.LevelSnapshot})
		tag := Tag{ID: id}
		check(t, tx.Create(&tag).Error)
		if tag.ID != id {
			t.Errorf("got the key %q, want %q", tag.ID, id)
		}
		// Without a model, GORM calls LastInsertId, and ignores its error.
		check(t, tx.Table("tags").Create(map[string]any{"id": id + " map"}).Error)
		transactions = append(transactions, tx)
	}
	for _, tx := range transactions {
		check(t, tx.Commit().Error)
	}
	wantRows(t, db, "tags", 4)
}
