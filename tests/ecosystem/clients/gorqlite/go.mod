module quorlite/clients/gorqlite

go 1.27.0

require github.com/rqlite/gorqlite v0.0.0-20261020015727-7224ce2bd419
