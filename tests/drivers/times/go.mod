module quorlite/java/timestamps

go 1.24

require quorlite v0.0.0

replace quorlite => ../../../go
