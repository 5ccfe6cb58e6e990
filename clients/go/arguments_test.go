package quorlite_test

import (
	"database/sql"
	"strings"
	"testing"
)

func TestNumberedParameters(t *testing.T) {
	_, db := start(t)
	abc := []any{"a", "b", "c"}
	for _, test := range []struct {
		expression string
		args       []any
		want       string
	}{
		{"$2 || $1", abc, "ba"},
		{"$2 || $1 || $2 || $1", abc, "baba"},
		{"$3 || $1", abc, "ca"},
		{"$2", abc, "b"},
		{"$10 || $01", []any{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}, "90"},
		{":2 || @1 || $2", abc, "bab"},
		{"$2::text || $1::text", abc, "ba"},
		{"'$3?' || /* $3 ? */ $2 || $1 -- $3 ?", abc, "$3?ba"},
		{"$2 || $1", []any{"\xff", "b"}, "b\xff"},
		{"$3 || :x || $1", []any{"a", sql.Named("x", "b"), "c"}, "cba"},
		{"$1 || ? || $3 || ?1", abc, "abca"},
		{"?2 || ?1", abc, "ba"},
	} {
		var got string
		err := db.QueryRow("SELECT "+test.expression, test.args...).Scan(&got)
		if err != nil || got != test.want {
			t.Errorf("%s returned %q, want %q: %v", test.expression, got, test.want, err)
		}
	}
}

func TestNumberedParametersCountAcrossStatements(t *testing.T) {
	_, db := start(t)
	statement, err := db.Prepare("INSERT INTO t VALUES ($2); UPDATE t SET n = $1 - n WHERE n = $2")
	check(t, err)
	defer statement.Close()
	for _, n := range []int{1, 2} {
		_, err = statement.Exec(10, n)
		check(t, err)
	}
	wantTable(t, db, 8, 9)
}

func TestAmbiguousNumberedParametersHaveNoEffect(t *testing.T) {
	_, db := start(t)
	for query, want := range map[string]string{
		"SELECT $1, $3":        "$3 has no value",
		"SELECT $0, $1":        "$0 has no value",
		"SELECT $2, ?":         "$2 is in the position of argument 1",
		"SELECT $2, ?1":        "$2 is in the position of argument 1",
		"SELECT :a, $1":        "$1 is in the position of argument 2",
		"SELECT ?; SELECT $1":  "$1 is in the position of argument 2",
		"SELECT $1; SELECT $1": "too many arguments",
	} {
		_, err := db.Exec("INSERT INTO t VALUES (NULL);"+query, 1, 2)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want %q", query, err, want)
		}
	}
	wantTable(t, db)
}
