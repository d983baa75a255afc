WITH updated AS (
  UPDATE accounts SET balance = :balance WHERE id = :account RETURNING id
)
INSERT INTO debits (id, account) VALUES (:debit, (SELECT id FROM updated));
COMMIT;
