// Retries writes across a failover. Each retry goes to the next node with the same idempotency key, so the write is
// applied exactly once. See docs/internals/retries.md for the complete contract.
//
// usage: go run client.go ROWS URL…     inserts ROWS rows into the table visits, one at a time
package main

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"time"
)

type executeResponse struct {
	Results []struct{ Error string }
	Error   string
}

var client = http.Client{Timeout: 10 * time.Second}

// execute runs the statements exactly once. It returns an error if a statement fails or no node responds in time.
func execute(nodes []string, statements ...any) error {
	body, err := json.Marshal(statements)
	if err != nil {
		return err
	}
	key, attempt := rand.Text(), "first"
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); {
		step, text, err := send(nodes[0], key, attempt, body)
		switch {
		case err != nil, step == "resend", step == "resend-here":
			attempt = "resend"
		case step == "done":
			return findError(text)
		case step != "retry":
			return errors.New("the write may or may not have been applied: " + string(text))
		}
		first := nodes[0]
		copy(nodes, nodes[1:])
		nodes[len(nodes)-1] = first
		time.Sleep(100 * time.Millisecond)
	}
	return errors.New("no node responded before the timeout")
}

// findError returns the first error in the body of a final response.
func findError(text []byte) error {
	var reply executeResponse
	if json.Unmarshal(text, &reply) != nil {
		return errors.New("the request was rejected: " + string(text))
	}
	for _, result := range reply.Results {
		if result.Error != "" {
			return errors.New(result.Error)
		}
	}
	if reply.Error != "" {
		return errors.New(reply.Error)
	}
	return nil
}

// send makes one attempt, and returns the next step and the body of the response. It returns an error if the node is
// unreachable or has disconnected.
func send(node, key, attempt string, body []byte) (step string, text []byte, err error) {
	request, err := http.NewRequest("POST", node+"/db/execute", bytes.NewReader(body))
	if err != nil {
		return "", nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", key)
	request.Header.Set("X-Quorlite-Attempt", attempt)
	response, err := client.Do(request)
	if err != nil {
		return "", nil, err
	}
	defer response.Body.Close()
	step = response.Header.Get("X-Quorlite-Next")
	if step == "" && response.StatusCode >= 502 && response.StatusCode <= 504 {
		step = "resend" // A gateway has lost its connection to the node.
	}
	text, err = io.ReadAll(response.Body)
	return step, text, err
}

func main() {
	rows, err := strconv.Atoi(os.Args[1])
	for row := 0; err == nil && row < rows; row++ {
		err = execute(os.Args[2:], []any{"INSERT INTO visits(who) VALUES(?)", row})
	}
	if err != nil {
		log.Fatal(err)
	}
}
