WITH updated AS (
  UPDATE accounts SET balance = :balance
  WHERE id = :account AND (token, attempt) = (:token, :attempt)
  RETURNING id
)
INSERT INTO debits (id, account) SELECT :debit, id FROM updated;
