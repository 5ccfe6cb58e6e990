module quorlite/tests/standin

go 1.27.0

require (
	github.com/mattn/go-sqlite3 v0.0.0
	quorlite v0.0.0
)

replace (
	github.com/mattn/go-sqlite3 => ../../go-sqlite3
	quorlite => ../../
)
