// Command generate writes the package model. Run it in the root of the module.
package main

import (
	"log"

	"entgo.io/ent/entc"
	"entgo.io/ent/entc/gen"
)

func main() {
	if err := entc.Generate("./ent/model/schema", &gen.Config{}); err != nil {
		log.Fatal(err)
	}
}
