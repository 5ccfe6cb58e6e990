package quorlite_test

import (
	"database/sql"
	"testing"
	"time"
)

// startWithTimeColumn returns a function that stores a value in a DATETIME column, and reads it back.
func startWithTimeColumn(t *testing.T) func(value any) *sql.Row {
	_, db := start(t)
	exec(t, db, "CREATE TABLE event (at DATETIME)")
	return func(value any) *sql.Row { return db.QueryRow("INSERT INTO event VALUES (?) RETURNING at", value) }
}

// By default, modernc.org/sqlite stores the result of time.Time.String.
func TestTimesInGoFormat(t *testing.T) {
	roundTrip := startWithTimeColumn(t)
	instant := time.Date(2026, 3, 4, 5, 6, 7, 250_000_001, time.UTC)
	times := []time.Time{{}, time.Now(), time.Now().Add(-time.Hour), instant, instant.Truncate(time.Second)}
	for name, offsetMinutes := range map[string]int{
		"CET": 60, "CST": 480, "GMT": 0, "UTC": 120, "ChST": 600, "-03": -180, "+0545": 345, "": -210, "GMT+3": 180,
		"UTC+8": 480, "Asia/Tokyo": 540, "W. Europe Standard Time": 60, "Z": 0,
	} {
		times = append(times, instant.In(time.FixedZone(name, offsetMinutes*60)))
	}
	for _, want := range times {
		var got time.Time
		check(t, roundTrip(want.String()).Scan(&got))
		if !got.Equal(want) || got.String() != want.Round(0).String() {
			t.Errorf("read %v as %v", want, got)
		}
	}
}

func TestTimesInOtherFormats(t *testing.T) {
	roundTrip := startWithTimeColumn(t)
	for _, year := range []int{1960, 1990, 2026, 2200} {
		want := time.Date(year, 3, 4, 5, 6, 0, 0, time.UTC)
		withOffset := want.In(time.FixedZone("", 7200)).Format("2006-01-02 15:04-07:00")
		for _, stored := range []any{want.Unix(), want.UnixMilli(), want.UnixMicro(), want.UnixNano(), withOffset} {
			var got time.Time
			check(t, roundTrip(stored).Scan(&got))
			if !got.Equal(want) {
				t.Errorf("read %v as %v, want %v", stored, got, want)
			}
		}
	}
}

func TestValueThatIsNotATimeIsUnchanged(t *testing.T) {
	roundTrip := startWithTimeColumn(t)
	for _, stored := range []any{
		"", "Z", "never", "2026-02-30", "0000-00-00 00:00:00", "05:06:07", "04.03.2026", "2026-03-04 05:06:07 CET",
		"2026-03-04 25:06:07 +0000 UTC", 2461103.5,
	} {
		var at time.Time
		if err := roundTrip(stored).Scan(&at); err == nil {
			t.Errorf("read %#v as %v", stored, at)
		}
		var got any
		check(t, roundTrip(stored).Scan(&got))
		if got != stored {
			t.Errorf("read %#v as %#v", stored, got)
		}
	}
}

func TestStoredTimeFormats(t *testing.T) {
	node, db := start(t)
	exec(t, db, "CREATE TABLE event (at DATETIME)")
	// In 1971, a number of milliseconds could also be a number of seconds.
	second := time.Date(1971, 1, 1, 1, 0, 0, 0, time.FixedZone("", 3600))
	for _, test := range []struct {
		query    string
		fraction time.Duration
		want     any
	}{
		{"", 0, "1971-01-01 00:00:00"},
		{"", 500 * time.Millisecond, "1971-01-01 00:00:00.500000"},
		{"", 10 * time.Nanosecond, "1971-01-01 00:00:00.000000010"},
		{"?time_format=mattn", 500 * time.Millisecond, "1971-01-01 01:00:00.5+01:00"},
		{"?time_format=millis", 500 * time.Millisecond, int64(31_536_000_500)},
	} {
		written := second.Add(test.fraction)
		var stored any
		var read time.Time
		row := open(t, node.URL+test.query).QueryRow("INSERT INTO event VALUES (?) RETURNING +at, at", written)
		check(t, row.Scan(&stored, &read))
		if stored != test.want || !read.Equal(written) {
			t.Errorf("%q: %v was stored as %#v, and read as %v", test.query, written, stored, read)
		}
	}
}

func TestTimesCompareAsInstants(t *testing.T) {
	_, db := start(t)
	exec(t, db, "CREATE TABLE event (at DATETIME)")
	var now time.Time
	check(t, db.QueryRow("INSERT INTO event VALUES (CURRENT_TIMESTAMP) RETURNING at").Scan(&now))
	summer, winter := time.FixedZone("CEST", 7200), time.FixedZone("CET", 3600)
	exec(t, db, "INSERT INTO t SELECT count(*) FROM event WHERE at = ?1 AND ?1 < ?2",
		now.In(summer), now.Add(time.Microsecond).In(winter))
	wantTable(t, db, 1)
}
