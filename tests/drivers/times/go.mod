module quorlite/tests/times

go 1.24

require quorlite v0.0.0

replace quorlite => ../../../clients/go
