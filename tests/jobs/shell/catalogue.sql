-- Broken: it loses an update. Like many ORMs, it first reads the catalogue.
SELECT count(*) FROM information_schema.tables;
SELECT balance FROM wallets WHERE id = 1 \gset
UPDATE wallets SET balance = :balance - 10 WHERE id = 1;
