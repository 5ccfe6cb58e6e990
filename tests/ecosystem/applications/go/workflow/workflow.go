// Package workflow implements the command line that ../../workflow.py describes, for applications in Go.
package workflow

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
)

// DatabaseURL is the URL of the cluster, without parameters.
var DatabaseURL = os.Getenv("DATABASE_URL")

// An Application provides the steps of a workflow.
type Application interface {
	// SetUp creates the schema, and runs the steps that are needed only once.
	SetUp() error
	// RunRound stores a result under a unique name, which is also the round's receipt.
	RunRound(name string) error
	// Verify fails unless the database contains the result of each round.
	Verify(names []string) error
}

// Main runs the step that the command line selects, and exits if it fails.
func Main(app Application) {
	var err error
	switch args := os.Args[1:]; {
	case len(args) == 1 && args[0] == "set-up":
		err = app.SetUp()
	case len(args) == 2 && args[0] == "work":
		err = work(app, args[1])
	case len(args) == 1 && args[0] == "verify":
		err = verify(app)
	default:
		log.Fatal("usage: PROGRAM set-up | work NUMBER | verify")
	}
	if err != nil {
		log.Fatal(err)
	}
}

func work(app Application, worker string) error {
	input, endInput := context.WithCancel(context.Background())
	go func() {
		defer endInput()
		_, _ = io.Copy(io.Discard, os.Stdin) // An error also ends the input.
	}()
	for number := 0; input.Err() == nil; number++ {
		name := fmt.Sprintf("w%sr%d", worker, number)
		outcome := map[string]string{"receipt": name}
		if err := app.RunRound(name); err != nil {
			outcome = map[string]string{"error": err.Error()}
		}
		if err := json.NewEncoder(os.Stdout).Encode(outcome); err != nil {
			return err
		}
	}
	return nil
}

func verify(app Application) error {
	var names []string
	if err := json.NewDecoder(os.Stdin).Decode(&names); err != nil {
		return err
	}
	return app.Verify(names)
}
