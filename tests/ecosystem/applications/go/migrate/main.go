// Command migrate runs golang-migrate. Each round adds a migration that rebuilds a table, and runs it up, down and up.
package main

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/golang-migrate/migrate/v4"
	_ "github.com/golang-migrate/migrate/v4/database/sqlite3"
	_ "github.com/golang-migrate/migrate/v4/source/file"

	"applications/workflow"
)

const directory = "migrations"

const rebuildTable = `CREATE TABLE new_history (name TEXT PRIMARY KEY, note TEXT DEFAULT 'a; b');
	INSERT INTO new_history (name) SELECT name FROM history;
	DROP TABLE history;
	ALTER TABLE new_history RENAME TO history;`

type application struct{}

func main() { workflow.Main(application{}) }

// SetUp also checks that a failed migration has no effect, apart from marking its version as dirty.
func (application) SetUp() error {
	err := errors.Join(
		os.Mkdir(directory, 0o755),
		addMigration("CREATE TABLE history (name TEXT PRIMARY KEY)", "DROP TABLE history"),
		addMigration("DROP TABLE history; SELECT * FROM missing", ""),
	)
	if err != nil {
		return err
	}
	return withMigrations(func(m *migrate.Migrate) error {
		upErr := m.Up()
		if version, isDirty, err := m.Version(); upErr == nil || version != 2 || !isDirty {
			return fmt.Errorf("version 2 is not dirty after a failed migration: %v", errors.Join(upErr, err))
		}
		return m.Force(2)
	})
}

func (application) RunRound(name string) error {
	up := fmt.Sprintf("%s INSERT INTO history (name) VALUES ('%s')", rebuildTable, name)
	if err := addMigration(up, fmt.Sprintf("DELETE FROM history WHERE name = '%s'", name)); err != nil {
		return err
	}
	return withMigrations(func(m *migrate.Migrate) error {
		for _, steps := range []int{1, -1, 1} {
			if err := m.Steps(steps); err != nil {
				return err
			}
		}
		return nil
	})
}

func (application) Verify(names []string) error {
	db, err := sql.Open("sqlite3", workflow.DatabaseURL)
	if err != nil {
		return err
	}
	defer db.Close()
	for _, name := range names {
		if err := db.QueryRow("SELECT name FROM history WHERE name = $1", name).Scan(new(string)); err != nil {
			return fmt.Errorf("could not find the migration %s: %w", name, err)
		}
	}
	return withMigrations(func(m *migrate.Migrate) error {
		if err := m.Up(); !errors.Is(err, migrate.ErrNoChange) {
			return fmt.Errorf("the schema is not at the last version: %v", err)
		}
		return nil
	})
}

// addMigration writes the two files of the next version.
func addMigration(up, down string) error {
	files, err := os.ReadDir(directory)
	if err != nil {
		return err
	}
	prefix := filepath.Join(directory, fmt.Sprintf("%d_step", len(files)/2+1))
	return errors.Join(
		os.WriteFile(prefix+".up.sql", []byte(up), 0o644),
		os.WriteFile(prefix+".down.sql", []byte(down), 0o644),
	)
}

// withMigrations connects as each run of the migrate command does.
func withMigrations(run func(*migrate.Migrate) error) error {
	m, err := migrate.New("file://"+directory, "sqlite3://"+workflow.DatabaseURL)
	if err != nil {
		return err
	}
	defer m.Close()
	return run(m)
}
