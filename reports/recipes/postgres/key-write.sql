WITH recorded AS (
  INSERT INTO debits (id, account) VALUES (:debit, :account)
  -- Unlike DO NOTHING, this locks a duplicate, so its commit is replicated.
  ON CONFLICT (id) DO UPDATE SET account = debits.account WHERE false
  RETURNING account
)
UPDATE accounts SET balance = balance - :amount
WHERE id IN (SELECT account FROM recorded);
