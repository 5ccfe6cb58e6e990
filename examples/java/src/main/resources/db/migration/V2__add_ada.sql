INSERT INTO account (owner, balance) VALUES ('ada', 100);
