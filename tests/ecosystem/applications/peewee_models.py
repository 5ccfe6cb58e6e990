"""peewee: creates, migrates and inspects a schema, and then writes authors with their books from several processes."""

import datetime

import peewee
from playhouse import migrate, reflection
from workflow import DATABASE_URL, main

import quorlite

BOOKS_PER_AUTHOR = 3
CREATED_AT = datetime.datetime(2026, 1, 1, 12, 30)

peewee.sqlite3 = quorlite
db = peewee.SqliteDatabase(DATABASE_URL, pragmas={"journal_mode": "wal", "cache_size": -1000, "foreign_keys": 1})


class Author(db.Model):
    name = peewee.TextField(unique=True)
    created_at = peewee.DateTimeField()


class Book(db.Model):
    author = peewee.ForeignKeyField(Author, backref="books")
    title = peewee.TextField()
    cover = peewee.BlobField()


def set_up():
    assert db.get_tables() == []
    db.create_tables([Author, Book])
    migrator = migrate.SqliteMigrator(db)
    with db.atomic():
        # The second step rebuilds the table from its SQL in sqlite_master.
        migrate.migrate(
            migrator.add_column("book", "pages", peewee.IntegerField(default=0, constraints=[peewee.SQL("DEFAULT 0")])),
            migrator.drop_not_null("book", "pages"),
        )
    models = reflection.generate_models(db)
    assert sorted(models) == db.get_tables() == ["author", "book"], models
    assert models["book"].pages.null
    assert models["book"].author.rel_model is models["author"]


def start_worker(_number):
    def create_author(name):
        with db.atomic():
            author = Author.create(name=name, created_at=CREATED_AT)
            books = [{"author": author, "title": name, "cover": bytes([n])} for n in range(BOOKS_PER_AUTHOR)]
            Book.insert_many(books).execute()
            try:
                with db.atomic():
                    Book.delete().where(Book.author == author).execute()
                    Author.create(name=name, created_at=CREATED_AT)
            except peewee.IntegrityError:
                pass
        assert Author.get(name=name).books.count() == BOOKS_PER_AUTHOR
        return name

    return create_author


def verify(names):
    authors = {author.name: author for author in peewee.prefetch(Author.select(), Book.select())}
    assert set(names) <= set(authors)
    for author in authors.values():
        assert author.created_at == CREATED_AT, author.name
        assert sorted(book.cover[0] for book in author.books) == list(range(BOOKS_PER_AUTHOR)), author.name


if __name__ == "__main__":
    main(set_up, start_worker, verify)
