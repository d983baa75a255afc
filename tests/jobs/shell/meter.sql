-- Broken unless `lock` is FOR UPDATE: it loses an update, but only in a total that is random.
BEGIN;
SELECT *, (random() * 1e6)::int AS used FROM wallets WHERE id = 1 :lock \gset
INSERT INTO entries (wallet, amount) VALUES (1, :used);
UPDATE wallets SET balance = :balance + :used WHERE id = 1;
COMMIT;
