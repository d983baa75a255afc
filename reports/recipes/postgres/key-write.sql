WITH recorded AS (
  INSERT INTO debits (id, account) VALUES (:debit, :account)
  ON CONFLICT (id) DO NOTHING
  RETURNING account
)
UPDATE accounts SET balance = balance - :amount
WHERE id IN (SELECT account FROM recorded);
