// Retries writes across a failover. Each retry goes to the next node with the same idempotency key, so the write is
// applied exactly once.
//
// usage: go run client.go ROWS URL…     inserts ROWS rows into the table visits, one at a time
package main

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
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
	key := rand.Text()
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); {
		if reply, err := send(nodes[0], key, body); err == nil && reply.Code != "not_appended" && reply.Code != "outcome_unknown" {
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

// send returns an error if the write should be retried: the node is unreachable, disconnected, or has no leader.
func send(node, key string, body []byte) (reply executeResponse, err error) {
	request, err := http.NewRequest("POST", node+"/db/execute", bytes.NewReader(body))
	if err != nil {
		return reply, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", key)
	response, err := client.Do(request)
	if err != nil {
		return reply, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode == http.StatusServiceUnavailable {
		return reply, fmt.Errorf("%s: %v", response.Status, err)
	}
	if response.StatusCode != http.StatusOK {
		return executeResponse{Error: string(text)}, nil
	}
	return reply, json.Unmarshal(text, &reply)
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
