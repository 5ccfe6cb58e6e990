package quorlite_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
)

// describeBits distinguishes values that == does not, such as 0.0 and -0.0.
func describeBits(value any) string {
	if number, isFloat := value.(float64); isFloat {
		return fmt.Sprintf("float64 %v %#x", number, math.Float64bits(number))
	}
	return fmt.Sprintf("%T %#v", value, value)
}

func TestValuesSurviveBitForBit(t *testing.T) {
	_, db := start(t)
	values := []any{
		nil, int64(0), int64(1), int64(1<<53 + 1), int64(math.MaxInt64), int64(math.MinInt64),
		0.0, math.Copysign(0, -1), 1.0, 0.1, 1e15, 1e16, 1e21, float64(1 << 63), math.MaxFloat64,
		math.SmallestNonzeroFloat64, math.Inf(1), math.Inf(-1),
		"", "1", "1.0", "null", "Infinity", `{"blob":""}`, "a\x00b", "\"\\\n],[", "é\u2028\ufffd😀", "\xff", "\xed\xa0\x80",
		[]byte{}, []byte{0}, []byte{0xfb, 0xff}, []byte("text"),
	}
	seed := rand.Uint64()
	for random := rand.New(rand.NewPCG(seed, 0)); len(values) < 500; {
		if number := math.Float64frombits(random.Uint64()); !math.IsNaN(number) {
			values = append(values, number)
		}
	}
	exec(t, db, "CREATE TABLE stored (value)")
	exec(t, db, "INSERT INTO stored VALUES (?)"+strings.Repeat(", (?)", len(values)-1), values...)

	// A query uses a cursor outside a transaction, and a pipeline inside.
	tx := begin(t, db)
	defer tx.Rollback()
	for _, reader := range []executor{db, tx} {
		rows, err := reader.QueryContext(t.Context(), "SELECT value FROM stored ORDER BY rowid")
		check(t, err)
		for _, want := range values {
			var got any
			if !rows.Next() || rows.Scan(&got) != nil || describeBits(got) != describeBits(want) {
				t.Fatalf("seed %d: %T returned %s, want %s: %v", seed, reader, describeBits(got), describeBits(want), rows.Err())
			}
		}
		check(t, rows.Close())
	}
}
