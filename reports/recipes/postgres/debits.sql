CREATE TABLE debits (
  id text PRIMARY KEY,
  account bigint NOT NULL REFERENCES accounts
);
