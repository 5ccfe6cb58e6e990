CREATE TABLE alembic_version (
    version_num VARCHAR(32) NOT NULL, 
    CONSTRAINT alembic_version_pkc PRIMARY KEY (version_num)
);

-- Running upgrade  -> 1

CREATE TABLE users (
    id INTEGER NOT NULL, 
    email TEXT, 
    PRIMARY KEY (id)
);

CREATE TABLE posts (
    id INTEGER NOT NULL, 
    author INTEGER, 
    title TEXT, 
    PRIMARY KEY (id), 
    FOREIGN KEY(author) REFERENCES users (id) ON DELETE CASCADE
);

INSERT INTO alembic_version (version_num) VALUES ('1') RETURNING version_num;

