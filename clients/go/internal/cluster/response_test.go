package cluster

import "testing"

// The scenarios in tests/drivers/retry_contract cover the other responses.
func TestFinalResponses(t *testing.T) {
	for _, test := range []struct {
		next       string
		status     int
		mayHaveRun bool
	}{
		{"", 302, false},
		{"", 403, false},
		{"", 200, true},
		{"", 500, true},
		{"a value from a later release", 503, true},
	} {
		resp := response{next: test.next, status: test.status}
		if got := resp.step(); got != (step{isFinal: true, mayHaveRun: test.mayHaveRun}) {
			t.Errorf("%+v: got %+v", test, got)
		}
	}
}
