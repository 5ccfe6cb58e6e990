// Retries writes across a failover. Each retry goes to the next node with the same idempotency key, so the write is
// applied exactly once. See docs/connecting/retries.md for the complete contract.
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
	Code    string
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
		reply, err := send(nodes[0], key, attempt, body)
		if err != nil || reply.Code == "outcome_unknown" {
			attempt = "resend"
		} else if reply.Code != "not_appended" {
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
		first := nodes[0]
		copy(nodes, nodes[1:])
		nodes[len(nodes)-1] = first
		time.Sleep(100 * time.Millisecond)
	}
	return errors.New("no node responded before the timeout")
}

// send returns an error if the outcome is unknown, e.g. because the node is unreachable or has disconnected.
func send(node, key, attempt string, body []byte) (reply executeResponse, err error) {
	request, err := http.NewRequest("POST", node+"/db/execute", bytes.NewReader(body))
	if err != nil {
		return reply, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", key)
	request.Header.Set("X-Quorlite-Attempt", attempt)
	response, err := client.Do(request)
	if err != nil {
		return reply, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return reply, err
	}
	switch response.StatusCode {
	case http.StatusOK:
		err = json.Unmarshal(text, &reply)
		return reply, err
	case http.StatusServiceUnavailable:
		return executeResponse{Code: "not_appended"}, nil
	case http.StatusBadGateway, http.StatusGatewayTimeout:
		return reply, errors.New(response.Status)
	default:
		return executeResponse{Error: string(text)}, nil
	}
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
