CREATE TABLE accounts (id integer PRIMARY KEY, balance integer NOT NULL, fence bigint NOT NULL DEFAULT 0, devices text);
CREATE TABLE ledger (id serial PRIMARY KEY, amount integer NOT NULL, note text);
CREATE TABLE leases (name varchar(20) PRIMARY KEY, owner varchar(40), expires_at timestamp NOT NULL);
CREATE TABLE tasks (id integer PRIMARY KEY, state varchar(10) NOT NULL);

INSERT INTO accounts (id, balance, devices) VALUES (1, 1000, '[]');
INSERT INTO leases VALUES ('fees', NULL, '2000-01-01');
INSERT INTO tasks VALUES (1, 'new'), (2, 'new'), (3, 'new');
