package sqltext

import (
	"slices"
	"strconv"
	"testing"
)

func split(t *testing.T, sql string) []Statement {
	t.Helper()
	statements, err := Split(sql)
	if err != nil {
		t.Fatalf("Split(%q): %v", sql, err)
	}
	return statements
}

func TestSplit(t *testing.T) {
	const trigger = "create temp trigger r after insert on t begin select case when 1 then 2 end; select 3; end"
	for sql, want := range map[string][]string{
		"":                               nil,
		"\uFEFF ; -- a; b\n; /* c; d":    nil,
		"SELECT 1; SELECT /* ; */ 2 --":  {"SELECT 1", "SELECT /* ; */ 2"},
		"SELECT 'a'';', \";\", `;`, [;]": {"SELECT 'a'';', \";\", `;`, [;]"},
		"SELECT $a::b(;); SELECT ';":     {"SELECT $a::b(;)", "SELECT ';"},
		trigger + "; END":                {trigger, "END"},
		"EXPLAIN " + trigger + ";;":      {"EXPLAIN " + trigger},
		"DROP TRIGGER r; SELECT 1":       {"DROP TRIGGER r", "SELECT 1"},
	} {
		var got []string
		for _, statement := range split(t, sql) {
			got = append(got, statement.SQL)
		}
		if !slices.Equal(got, want) {
			t.Errorf("Split(%q) = %q, want %q", sql, got, want)
		}
	}
}

func TestKind(t *testing.T) {
	for sql, want := range map[string]Kind{
		"/* INSERT */ select 1":                                 Query,
		"EXPLAIN DELETE FROM t":                                 Query,
		"WITH replace(n) AS (VALUES (1)) SELECT * FROM replace": Query,
		"WITH a AS (SELECT (1)), b AS (SELECT 2) DELETE FROM t": DML,
		"WITH":                      Other,
		"PRAGMA user_version":       Other,
		"BEGIN CONCURRENT":          Begin,
		"END TRANSACTION":           Commit,
		"COMMIT NOW":                Other,
		"rollback":                  Rollback,
		"ROLLBACK TO s":             Other,
		"ROLLBACK TRANSACTION TO s": Other,
		"SAVEPOINT s":               Savepoint,
		"RELEASE s":                 Release,
	} {
		if got := split(t, sql)[0].Kind; got != want {
			t.Errorf("the kind of %q is %d, want %d", sql, got, want)
		}
	}
}

func TestKindWithQuotedName(t *testing.T) {
	for _, name := range []string{`'a''b'`, `"a""b"`, "`a``b`", `''''''`, `''`, `'a'';'`, `[a'']`} {
		for prefix, want := range map[string]Kind{
			"COMMIT TRANSACTION ":      Commit,
			"ROLLBACK TRANSACTION ":    Rollback,
			"ROLLBACK TRANSACTION TO ": Other,
			"ROLLBACK TO ":             Other,
			"SAVEPOINT ":               Savepoint,
			"RELEASE ":                 Release,
		} {
			sql := prefix + name
			if got := split(t, sql)[0]; got.Kind != want || got.SQL != sql {
				t.Errorf("Split(%q) = %q of kind %d, want kind %d", sql, got.SQL, got.Kind, want)
			}
		}
	}
}

func TestParameters(t *testing.T) {
	statement := split(t, " SELECT ?, :a, '?', a$b, ?4, @a, :a, ?2 -- ?")[0]
	if want := []string{"", "a", "", "", "a"}; !slices.Equal(statement.Parameters, want) {
		t.Errorf("Parameters = %q, want %q", statement.Parameters, want)
	}
	got := statement.ReplaceParameters(func(index int, _ string) string { return strconv.Itoa(index) })
	if want := "SELECT 0, 1, '?', a$b, 3, 4, 1, 1"; got != want {
		t.Errorf("ReplaceParameters = %q, want %q", got, want)
	}
}

func TestInvalidText(t *testing.T) {
	for _, sql := range []string{
		"SELECT ?0", "SELECT ?32767; SELECT 1", "SELECT ?99999999999999999999", "SELECT '\xff'",
		"SELECT 1\x00; DELETE FROM t",
	} {
		if _, err := Split(sql); err == nil {
			t.Errorf("Split(%q) succeeded", sql)
		}
	}
}
