-- Correct: it reads a random total, but lets the server add to it.
SELECT balance, (random() * 1e6)::int AS used FROM wallets WHERE id = 1 \gset
INSERT INTO entries (wallet, amount) VALUES (1, :used);
UPDATE wallets SET balance = balance + :used WHERE id = 1;
