module quorlite/tests/times

go 1.27.0

require quorlite v0.0.0

replace quorlite => ../../../clients/go
