// Transfers money in an interactive transaction, and retries the transaction after a conflict.
//
// usage: go run transfer.go FROM TO AMOUNT URL
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
)

// errRolledBack means that the transaction ended without any effect, so it is safe to run it again.
var errRolledBack = errors.New("transaction rolled back")

// result is the result of a statement.
type result struct {
	Error  string
	Values [][]any
}

// apiResponse is the body of a response from any endpoint.
type apiResponse struct {
	Transaction, Error, Code string
	Results                  []result
}

// post sends one request and returns its response, or the first error in it.
func post(url, token string, body any) (apiResponse, error) {
	var reply apiResponse
	data, err := json.Marshal(body)
	if err != nil {
		return reply, err
	}
	if body == nil {
		data = nil
	}
	request, err := http.NewRequest("POST", url, bytes.NewReader(data))
	if err != nil {
		return reply, err
	}
	request.Header.Set("Content-Type", "application/json")
	if token != "" {
		request.Header.Set("X-Quorlite-Transaction", token)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return reply, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusConflict {
		return reply, errors.New(response.Status)
	}
	if err := json.NewDecoder(response.Body).Decode(&reply); err != nil {
		return reply, err
	}
	// Check the code, not only the status: 409 with transaction_committed must not be retried.
	if reply.Code == "transaction_conflict" || reply.Code == "transaction_aborted" {
		return reply, errRolledBack
	}
	for _, part := range append(reply.Results, result{Error: reply.Error}) {
		if part.Error != "" {
			return reply, errors.New(part.Error)
		}
	}
	return reply, nil
}

// commit commits the transaction. If the outcome is unknown, it repeats the request, which returns the outcome of the
// first attempt.
func commit(url, token string) error {
	for tries := 1; ; tries++ {
		_, err := post(url+"/db/transaction/commit", token, nil)
		if err == nil || errors.Is(err, errRolledBack) || tries == 10 {
			return err
		}
	}
}

// transaction runs work in a transaction, and retries after each rollback by the server. work receives a function that
// executes one statement.
func transaction(url string, work func(func(...any) (result, error)) error) error {
	for {
		begun, err := post(url+"/db/transaction", "", map[string]string{"mode": "write"})
		if err != nil {
			return err
		}
		err = work(func(statement ...any) (result, error) {
			reply, err := post(url+"/db/request", begun.Transaction, [][]any{statement})
			if err != nil {
				return result{}, err
			}
			return reply.Results[0], nil
		})
		if err == nil {
			err = commit(url, begun.Transaction)
		}
		if err == nil {
			return nil
		}
		if !errors.Is(err, errRolledBack) {
			post(url+"/db/transaction/rollback", begun.Transaction, nil)
			return err
		}
	}
}

func main() {
	source, destination := os.Args[1], os.Args[2]
	amount, err := strconv.ParseFloat(os.Args[3], 64)
	var left float64
	if err == nil {
		err = transaction(os.Args[4], func(execute func(...any) (result, error)) error {
			read, err := execute("SELECT balance FROM account WHERE id = ?", source)
			if err != nil {
				return err
			}
			balance := read.Values[0][0].(float64)
			if balance < amount {
				return fmt.Errorf("account %s has only %v", source, balance)
			}
			left = balance - amount
			if _, err = execute("UPDATE account SET balance = balance - ? WHERE id = ?", amount, source); err != nil {
				return err
			}
			_, err = execute("UPDATE account SET balance = balance + ? WHERE id = ?", amount, destination)
			return err
		})
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println("left:", left)
}
