package tests

// These tests run the same calls on this driver and on mattn/go-sqlite3, and compare what database/sql returns.

import (
	"database/sql"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mattn/go-sqlite3"

	"quorlite"
	"quorlite/internal/testnode"
)

var declaredTypes = []string{
	"", "INTEGER", "bigint", "INT(11)", "POINT", "TEXT", "CLOB", "tinytext", "varchar(10)", "NCHAR", "BLOB", "LONGBLOB",
	"REAL", "FLOAT", "FLOAT8", "DOUBLE PRECISION", "NUMERIC", "NUMERIC(3,2)", "DECIMAL(3,2)", "boolean", "BOOL",
	"DATETIME(3)", "TIME", "JSON",
}

var timeTypes = []string{"DATE", "datetime", "TIMESTAMP"}

var arguments = []any{
	nil, true, false, 0, 1, -1, 2, uint8(7), 2e11, int64(2e11), int64(1e12 + 1), int64(-1e12 - 1),
	0.0, 1.5, float32(0.1), math.NaN(), math.Inf(1), math.Inf(-1), "007",
	[]byte(nil), []byte{}, []byte{0}, []byte{0xff, 0xfe}, []byte("2024-02-29"), (*string)(nil), sql.NullInt64{},
	"2024-02-29", "2024-02-29Z", "2024-02-29 13:14", "2024-02-29T13:14",
	"2024-02-29 13:14:15", "2024-02-29T13:14:15.5", "2024-02-29T13:14:15Z", "2024-02-29 13:14:15.123456789+00:00",
	"2024-02-29T13:14:15-03:30",
	time.Time{}, time.Unix(1700000000, 0).UTC(), time.Date(2024, 2, 29, 13, 14, 15, 120, time.FixedZone("IST", 19800)),
	sql.NullTime{Time: time.UnixMilli(1500).UTC(), Valid: true},
}

// In a time column, go-sqlite3 reads these values as the zero time or as a year after 9999. time_test.go in the
// driver's directory checks the driver's results.
var misreadAsTimes = []any{
	1e12, int64(1e12), "", "x", "é😀\u2028", "\"\\\n<&>", "a\x00b", "\xff", "a\xc3", "\xed\xa0\x80",
	"2024-02-30", "2024-02-29 13:14+02:00", "2024-02-29 13:14:15 +0000 UTC", "13:14:15",
}

// A pair is a database in Quorlite and a database in SQLite. Each has one connection.
type pair struct {
	t              *testing.T
	remote, oracle *sql.DB
}

func newPair(t *testing.T) pair {
	t.Parallel()
	url := testnode.Start(t).URL + "?time_format=mattn"
	p := pair{t, open(t, quorlite.DriverName, url), open(t, "sqlite3", ":memory:")}
	p.remote.SetMaxOpenConns(1)
	p.oracle.SetMaxOpenConns(1)
	return p
}

func (p pair) compare(query string, args []any, run func(*sql.DB) string) {
	p.t.Helper()
	if got, want := run(p.remote), run(p.oracle); got != want {
		p.t.Errorf("%.200s with %#v\n got: %s\nwant: %s", query, args, got, want)
	}
}

// exec compares only the error.
func (p pair) exec(query string, args ...any) {
	p.t.Helper()
	p.compare(query, args, func(db *sql.DB) string {
		_, err := db.Exec(query, args...)
		return describeError(err)
	})
}

// write also compares the counters.
func (p pair) write(query string, args ...any) {
	p.t.Helper()
	p.compare(query, args, func(db *sql.DB) string {
		result, err := db.Exec(query, args...)
		if err != nil {
			return describeError(err)
		}
		id, idErr := result.LastInsertId()
		count, countErr := result.RowsAffected()
		return fmt.Sprint(id, idErr, count, countErr)
	})
}

func (p pair) query(query string, args ...any) {
	p.t.Helper()
	p.compare(query, args, func(db *sql.DB) string {
		description, err := describeRows(db.Query(query, args...))
		if err != nil {
			return describeError(err)
		}
		return description
	})
}

func describeRows(rows *sql.Rows, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer rows.Close()
	columns, err := rows.ColumnTypes()
	if err != nil {
		return "", err
	}
	var out strings.Builder
	values, pointers := make([]any, len(columns)), make([]any, len(columns))
	for i, column := range columns {
		pointers[i] = &values[i]
		isNullable, isKnown := column.Nullable()
		// The server reports declared types in upper case.
		typeName := strings.ToUpper(column.DatabaseTypeName())
		fmt.Fprintln(&out, column.Name(), typeName, column.ScanType(), isNullable, isKnown)
	}
	for rows.Next() {
		if err := rows.Scan(pointers...); err != nil {
			return "", err
		}
		for _, value := range values {
			fmt.Fprintf(&out, "%T %#v; ", value, value)
			if t, ok := value.(time.Time); ok {
				fmt.Fprintf(&out, "%v; ", t)
			}
		}
		fmt.Fprintln(&out)
	}
	return out.String(), rows.Err()
}

func describeError(err error) string {
	var remote *quorlite.Error
	var local sqlite3.Error
	switch {
	case err == nil:
		return "no error"
	case errors.As(err, &remote):
		return fmt.Sprintf("%d %d %v", remote.Code, remote.ExtendedCode, err)
	case errors.As(err, &local):
		return fmt.Sprintf("%d %d %v", int(local.Code), int(local.ExtendedCode), err)
	default:
		return "an error without a code"
	}
}

func TestEveryValueInEveryColumnType(t *testing.T) {
	compareColumns(t, declaredTypes, slices.Concat(arguments, misreadAsTimes))
}

func TestTimeColumns(t *testing.T) { compareColumns(t, timeTypes, arguments) }

// compareColumns stores each argument in a column of each type, and reads it back.
func compareColumns(t *testing.T, declaredTypes []string, arguments []any) {
	p := newPair(t)
	var columns []string
	for i, declaredType := range declaredTypes {
		columns = append(columns, fmt.Sprintf("c%d %s", i, declaredType))
	}
	p.exec("CREATE TABLE t (" + strings.Join(columns, ", ") + ")")
	for _, arg := range arguments {
		p.query("SELECT ?1 AS value, typeof(?1) AS type, ?1 = 7 AS is_seven", arg)
		p.query("INSERT INTO t VALUES (?1"+strings.Repeat(", ?1", len(columns)-1)+") RETURNING *", arg)
		p.query("SELECT * FROM t WHERE rowid = last_insert_rowid() AND c0 IS ?", arg)
	}
	p.query("SELECT * FROM t WHERE false")
}

// These values are not stored in time columns, because go-sqlite3 overflows on timestamps after the year 2262. Its
// SQLite also predates 3.55, and drops the sign of negative zero in a numeric column.
func TestExtremeValues(t *testing.T) {
	p := newPair(t)
	for _, arg := range []any{
		1<<53 + 1, math.MaxInt64, math.MinInt64, uint64(math.MaxUint64),
		math.MaxFloat64, math.SmallestNonzeroFloat64, math.Copysign(0, -1), struct{}{},
	} {
		p.query("SELECT ? AS value", arg)
	}
}

func TestRandomValues(t *testing.T) {
	p := newPair(t)
	random := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		data := make([]byte, random.IntN(6))
		for i := range data {
			data[i] = byte(random.Uint32())
		}
		args := []any{int64(random.Uint64()), math.Float64frombits(random.Uint64()), data, string(data)}
		p.query("SELECT ? AS i, ? AS f, ? AS b, ? AS t", args...)
	}
}

func TestParameters(t *testing.T) {
	p := newPair(t)
	a, b := sql.Named("a", 1), sql.Named("b", "two")
	p.query("SELECT :a, @b, :a", b, a)
	p.query("SELECT $a, ?", a, 2)
	p.query("SELECT :a, :b, :a", 1, 2)
	p.query("SELECT $1, $2, $1", 1, 2)
	p.query("SELECT ?3, ?, ?1", 1, 2, 3, 4)
	p.query("SELECT '?', ? AS \"?\" /* ? */", 1, "unused")
	p.query("SELECT ?, ?", 1)
	p.query("SELECT :a, :b", a)
	p.query("SELECT ?0")
}

// The stand-in for go-sqlite3 must bind every call that it accepts as go-sqlite3 does.
func TestStandInParameters(t *testing.T) {
	t.Parallel()
	connector, err := quorlite.NewConnector(testnode.Start(t).URL, quorlite.WithStandIn(quorlite.StandIn{}))
	check(t, err)
	p := pair{t, sql.OpenDB(connector), open(t, "sqlite3", ":memory:")}
	defer p.remote.Close()
	p.oracle.SetMaxOpenConns(1)

	p.query("SELECT $1, $2, $1, ?, $4, ?2", 1, 2, 3, 4)
	p.query("SELECT :a, $1", sql.Named("a", 1), 2)
	p.query("SELECT :a, $2", sql.Named("a", 1), 2)
	p.exec("CREATE TABLE t (n)")
	p.exec("INSERT INTO t VALUES ($1); INSERT INTO t VALUES ($1), ($2)", 1, 2, 3)
	p.exec("INSERT INTO t VALUES ($1); INSERT INTO t VALUES ($2), ($3)", 4, 5, 6)
	p.exec("INSERT INTO t VALUES (?1); INSERT INTO t VALUES (?2)", 7, 8, 9)
	p.query("SELECT n FROM t")
}

func TestScriptsAndCounters(t *testing.T) {
	p := newPair(t)
	p.exec(`CREATE TABLE t (id INTEGER PRIMARY KEY, n UNIQUE); CREATE TABLE log (n); -- a comment; with a semicolon
		CREATE TRIGGER copy AFTER INSERT ON t BEGIN INSERT INTO log VALUES (new.n); INSERT INTO log VALUES (';'); END;`)
	p.write("INSERT INTO t (n) VALUES (?), (?); INSERT INTO t (n) VALUES (?)", 1, 2, 3)
	p.write("UPDATE t SET n = n + 10 WHERE n < ?", 3)
	p.write("INSERT OR IGNORE INTO t (n) VALUES (3)")
	p.write("INSERT INTO t (n) VALUES (3) ON CONFLICT DO UPDATE SET n = 4")
	p.write("WITH c(n) AS (VALUES (20), (21)) INSERT INTO t (n) SELECT n FROM c")
	p.write("BEGIN; DELETE FROM t WHERE n >= 20; COMMIT")
	p.write("REPLACE INTO t VALUES (?, 4)", math.MaxInt64-1)
	p.write("INSERT INTO t VALUES (-5, 30); INSERT INTO t VALUES (-6, 30); INSERT INTO t VALUES (-7, 31)")
	p.query("DELETE FROM t WHERE n = ?; SELECT count(*), ? FROM t", 11, "last")
	p.query("UPDATE t SET n = n + 100 WHERE id < 0 RETURNING id, n")
	p.query("UPDATE t SET n = n + 100")
	p.exec("")
	p.query("-- nothing")
	p.query("PRAGMA table_info(t)")
	p.query("SELECT * FROM t, log ORDER BY 1, 3")
}

func TestErrors(t *testing.T) {
	p := newPair(t)
	p.query("PRAGMA foreign_keys")
	p.exec("PRAGMA foreign_keys=ON")
	p.exec(`CREATE TABLE t (k TEXT PRIMARY KEY, u INT UNIQUE, c INT NOT NULL CHECK (c > 0), r TEXT REFERENCES t) STRICT;
		CREATE TABLE ids (id INTEGER PRIMARY KEY);
		CREATE TRIGGER guard BEFORE DELETE ON t BEGIN SELECT RAISE(ABORT, 'protected'); END;
		INSERT INTO t VALUES ('a', 1, 1, NULL)`)
	for _, query := range []string{
		"INSERT INTO t VALUES ('a', 2, 1, NULL)",
		"INSERT INTO t VALUES ('b', 1, 1, NULL)",
		"INSERT INTO t VALUES ('b', 2, NULL, NULL)",
		"INSERT INTO t VALUES ('b', 2, 0, NULL)",
		"INSERT INTO t VALUES ('b', 2, 1, 'missing')",
		"INSERT INTO t VALUES ('b', 'text', 1, NULL)",
		"INSERT INTO t (rowid, k, c) VALUES (1, 'b', 1)",
		"INSERT INTO ids VALUES ('text')",
		"DELETE FROM t",
		"SELECT * FROM missing",
		"SELECT 1 ORDER BY 1 COLLATE missing",
		"SELECT json('{')",
		"SELEC 1",
		"COMMIT",
		"ROLLBACK",
		"RELEASE missing",
	} {
		p.query(query)
		p.exec("BEGIN")
		p.exec(query)
		p.exec("ROLLBACK")
	}
}

func TestPreparedStatements(t *testing.T) {
	p := newPair(t)
	const query = "SELECT :n + 1"
	p.compare(query, nil, func(db *sql.DB) string {
		statement, err := db.Prepare(query)
		check(t, err)
		defer statement.Close()
		first, firstErr := describeRows(statement.Query(1))
		second, secondErr := describeRows(statement.Query(sql.Named("n", 2.5)))
		return fmt.Sprint(first, firstErr, second, secondErr)
	})
}
