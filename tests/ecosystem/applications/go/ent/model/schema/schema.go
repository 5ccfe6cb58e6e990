// Package schema defines the entities from which ent generates the package model.
package schema

import (
	"time"

	"entgo.io/ent"
	"entgo.io/ent/schema/edge"
	"entgo.io/ent/schema/field"
)

// An Author has any number of books.
type Author struct{ ent.Schema }

// Fields returns the author's columns.
func (Author) Fields() []ent.Field {
	return []ent.Field{
		field.String("name").Unique(),
		field.Time("created_at").Default(time.Now),
		field.Bool("is_active").Default(false),
	}
}

// Edges returns the author's relations.
func (Author) Edges() []ent.Edge { return []ent.Edge{edge.To("books", Book.Type)} }

// A Book belongs to one author.
type Book struct{ ent.Schema }

// Fields returns the book's columns.
func (Book) Fields() []ent.Field { return []ent.Field{field.Strings("tags")} }

// Edges returns the book's relations.
func (Book) Edges() []ent.Edge {
	return []ent.Edge{edge.From("author", Author.Type).Ref("books").Unique().Required()}
}
