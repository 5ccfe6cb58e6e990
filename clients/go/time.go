package quorlite

// SQLite has no type for times, so each driver chooses its own formats. This file reads the formats of
// github.com/mattn/go-sqlite3 and of modernc.org/sqlite. Unlike go-sqlite3, it does not turn unrecognized text into the
// zero time, or an integer into a year after 9999.

import (
	"database/sql/driver"
	"errors"
	"regexp"
	"strings"
	"time"
)

// A timeFormat is a value of the URL parameter time_format, which selects how a time.Time is stored.
type timeFormat string

const (
	// utcFormat is what SQLite's CURRENT_TIMESTAMP and Django write. Each instant has one text, and the texts sort like
	// the instants.
	utcFormat timeFormat = "utc"
	// mattnFormat is what go-sqlite3 writes: the wall time and its offset.
	mattnFormat timeFormat = "mattn"
	// millisFormat is what xerial's JDBC driver writes: Unix time in milliseconds.
	millisFormat timeFormat = "millis"
)

func parseTimeFormat(text string, value *timeFormat) error {
	switch format := timeFormat(text); format {
	case utcFormat, mattnFormat, millisFormat:
		*value = format
		return nil
	default:
		return errors.New("expected utc, mattn or millis")
	}
}

// encode returns the stored value for t.
func (f timeFormat) encode(t time.Time) driver.Value {
	switch {
	case f == mattnFormat:
		return t.Format("2006-01-02 15:04:05.999999999-07:00")
	case f == millisFormat:
		return t.UnixMilli()
	case t.Nanosecond() == 0:
		return t.UTC().Format("2006-01-02 15:04:05")
	case t.Nanosecond()%1000 == 0:
		return t.UTC().Format("2006-01-02 15:04:05.000000")
	default:
		return t.UTC().Format("2006-01-02 15:04:05.000000000")
	}
}

// decodeInteger returns the time for a stored integer.
func (f timeFormat) decodeInteger(timestamp int64) time.Time {
	if f == millisFormat {
		return time.UnixMilli(timestamp).UTC()
	}
	return fromUnixTime(timestamp)
}

// The Unix times of the start of the years 0 and 10000, which limit the range of SQLite's date and time functions.
const (
	unixSecondsMin = -62_167_219_200
	unixSecondsEnd = 253_402_300_800
)

// timeLayouts are SQLite's formats for a date with an optional time. When it parses, package time accepts fractional
// seconds even if the layout has none.
var timeLayouts = []string{
	"2006-01-02 15:04:05-07:00",
	"2006-01-02T15:04:05-07:00",
	"2006-01-02 15:04:05",
	"2006-01-02T15:04:05",
	"2006-01-02 15:04-07:00",
	"2006-01-02T15:04-07:00",
	"2006-01-02 15:04",
	"2006-01-02T15:04",
	"2006-01-02",
}

// goTimePattern matches the result of time.Time.String, e.g. "2026-03-04 06:06:07.25 +0100 CET m=+12.500000001". No
// layout can parse that format, because a zone can have any name, and a monotonic clock reading may follow.
var goTimePattern = regexp.MustCompile(`^(\S+ \S+ [+-]\d{4}) (.+?)(?: m=[+-][\d.]+)?$`)

// fromUnixTime uses the coarsest unit that gives a year from 0 to 9999: seconds, milliseconds, microseconds or
// nanoseconds. The unit is not stored, so a time between 1968 and 1978 is only read correctly if it is in seconds.
func fromUnixTime(timestamp int64) time.Time {
	fits := func(unitsPerSecond int64) bool {
		return unixSecondsMin*unitsPerSecond <= timestamp && timestamp < unixSecondsEnd*unitsPerSecond
	}
	switch {
	case fits(1):
		return time.Unix(timestamp, 0).UTC()
	case fits(1_000):
		return time.UnixMilli(timestamp).UTC()
	case fits(1_000_000):
		return time.UnixMicro(timestamp).UTC()
	default:
		return time.Unix(0, timestamp).UTC()
	}
}

// parseTime returns false if text has none of the recognized formats. Text without an offset is in UTC.
func parseTime(text string) (time.Time, bool) {
	for _, layout := range timeLayouts {
		if parsed, err := time.ParseInLocation(layout, strings.TrimSuffix(text, "Z"), time.UTC); err == nil {
			return parsed, true
		}
	}
	return parseGoTime(text)
}

// parseGoTime parses the result of time.Time.String, which modernc.org/sqlite stores by default.
func parseGoTime(text string) (time.Time, bool) {
	match := goTimePattern.FindStringSubmatch(text)
	if match == nil {
		return time.Time{}, false
	}
	parsed, err := time.ParseInLocation("2006-01-02 15:04:05 -0700", match[1], time.UTC)
	if err != nil {
		return time.Time{}, false
	}
	// The offset alone determines the instant. A name such as CST stands for several zones.
	zoneName := match[2]
	if _, offset := parsed.Zone(); offset != 0 || zoneName != "UTC" {
		parsed = parsed.In(time.FixedZone(zoneName, offset))
	}
	return parsed, true
}
