module quorlite/tests

go 1.27.0

require (
	github.com/mattn/go-sqlite3 v1.14.58
	github.com/pressly/goose/v3 v3.30.2
	gorm.io/driver/sqlite v1.6.0
	gorm.io/gorm v1.31.2
	quorlite v0.0.0
)

require (
	github.com/jinzhu/inflection v1.0.0 // indirect
	github.com/jinzhu/now v1.1.5 // indirect
	github.com/mfridman/interpolate v0.2.0 // indirect
	go.uber.org/multierr v1.11.0 // indirect
	golang.org/x/sync v0.25.0 // indirect
	golang.org/x/text v0.45.0 // indirect
)

replace quorlite => ../
