module quorlite

go 1.24
