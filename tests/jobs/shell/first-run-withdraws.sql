-- Broken, but only once the wallet exists.
SELECT balance FROM wallets WHERE id = 3 \gset
UPDATE wallets SET balance = :balance - 30 WHERE id = 3;
