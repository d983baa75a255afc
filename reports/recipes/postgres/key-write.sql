WITH recorded AS (
  INSERT INTO debits (id, account) VALUES (:debit, (
    -- The lock finds only a row that row-level security lets you update.
    SELECT id FROM accounts WHERE id = :account FOR NO KEY UPDATE
  ))
  ON CONFLICT (id) DO NOTHING
  RETURNING account
)
UPDATE accounts SET balance = balance - :amount
WHERE id IN (SELECT account FROM recorded);
