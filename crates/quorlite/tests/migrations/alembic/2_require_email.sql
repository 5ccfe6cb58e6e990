-- Running upgrade 1 -> 2

CREATE TABLE _alembic_tmp_users (
    id INTEGER NOT NULL, 
    email TEXT NOT NULL, 
    PRIMARY KEY (id)
);

INSERT INTO _alembic_tmp_users (id, email) SELECT users.id, users.email 
FROM users;

DROP TABLE users;

ALTER TABLE _alembic_tmp_users RENAME TO users;

UPDATE alembic_version SET version_num='2' WHERE alembic_version.version_num = '1';

