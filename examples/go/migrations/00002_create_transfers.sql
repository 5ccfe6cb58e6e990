-- +goose Up
CREATE TABLE transfers (
    id TEXT PRIMARY KEY,
    source_id INTEGER NOT NULL REFERENCES accounts,
    destination_id INTEGER NOT NULL REFERENCES accounts,
    amount INTEGER NOT NULL CHECK (amount > 0),
    created_at DATETIME NOT NULL
);

-- +goose Down
DROP TABLE transfers;
