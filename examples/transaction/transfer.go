// Moves money in a transaction: reads, decides, writes. Runs it again if others came in between.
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

// errUndone says that the transaction is over, and nothing of it took effect.
var errUndone = errors.New("undone")

// result is the result of a statement.
type result struct {
	Error  string
	Values [][]any
}

// reply is any answer.
type reply struct {
	Transaction, Error string
	Results            []result
}

// post sends one request, and returns its answer, or the first error in it.
func post(url, token string, body any) (reply, error) {
	var answer reply
	data, err := json.Marshal(body)
	if err != nil {
		return answer, err
	}
	if body == nil {
		data = nil
	}
	request, err := http.NewRequest("POST", url, bytes.NewReader(data))
	if err != nil {
		return answer, err
	}
	request.Header.Set("Content-Type", "application/json")
	if token != "" {
		request.Header.Set("X-Quorlite-Transaction", token)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return answer, err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusConflict {
		return answer, errUndone
	}
	if response.StatusCode != http.StatusOK {
		return answer, errors.New(response.Status)
	}
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil {
		return answer, err
	}
	for _, part := range append(answer.Results, result{Error: answer.Error}) {
		if part.Error != "" {
			return answer, errors.New(part.Error)
		}
	}
	return answer, nil
}

// commit commits. Without an answer it asks again, which returns what became of the first COMMIT.
func commit(url, token string) error {
	for tries := 1; ; tries++ {
		_, err := post(url+"/db/transaction/commit", token, nil)
		if err == nil || errors.Is(err, errUndone) || tries == 10 {
			return err
		}
	}
}

// transaction runs work in a transaction, as often as it takes. work gets a function that runs one statement.
func transaction(url string, work func(func(...any) (result, error)) error) error {
	for {
		begun, err := post(url+"/db/transaction", "", map[string]string{"mode": "write"})
		if err != nil {
			return err
		}
		err = work(func(statement ...any) (result, error) {
			answer, err := post(url+"/db/request", begun.Transaction, [][]any{statement})
			if err != nil {
				return result{}, err
			}
			return answer.Results[0], nil
		})
		if err == nil {
			err = commit(url, begun.Transaction)
		}
		if err == nil {
			return nil
		}
		if !errors.Is(err, errUndone) {
			post(url+"/db/transaction/rollback", begun.Transaction, nil)
			return err
		}
	}
}

func main() {
	giver, taker := os.Args[1], os.Args[2]
	amount, err := strconv.ParseFloat(os.Args[3], 64)
	var left float64
	if err == nil {
		err = transaction(os.Args[4], func(execute func(...any) (result, error)) error {
			read, err := execute("SELECT balance FROM account WHERE id = ?", giver)
			if err != nil {
				return err
			}
			balance := read.Values[0][0].(float64)
			if balance < amount {
				return fmt.Errorf("account %s has only %v", giver, balance)
			}
			left = balance - amount
			if _, err = execute("UPDATE account SET balance = balance - ? WHERE id = ?", amount, giver); err != nil {
				return err
			}
			_, err = execute("UPDATE account SET balance = balance + ? WHERE id = ?", amount, taker)
			return err
		})
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println("left:", left)
}
