WITH updated AS (
  UPDATE accounts SET balance = :balance, version = version + 1
  WHERE id = :account AND version = :version
  RETURNING id
)
INSERT INTO debits (id, account) SELECT :debit, id FROM updated;
