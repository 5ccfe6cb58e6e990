module github.com/mattn/go-sqlite3

go 1.27.0

require quorlite v0.0.0

replace quorlite => ../
