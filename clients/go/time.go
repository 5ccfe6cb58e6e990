package quorlite

// SQLite has no type for times, so each driver chooses its own formats. This file reads the formats of
// github.com/mattn/go-sqlite3 and of modernc.org/sqlite. Unlike go-sqlite3, it does not turn unrecognized text into the
// zero time, or an integer into a year after 9999.

import (
	"regexp"
	"strings"
	"time"
)

// storedTimeLayout is the format in which a time.Time is stored. SQLite's date and time functions accept it.
const storedTimeLayout = "2006-01-02 15:04:05.999999999-07:00"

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
