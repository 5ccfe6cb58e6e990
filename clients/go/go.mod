module quorlite

go 1.27.0
