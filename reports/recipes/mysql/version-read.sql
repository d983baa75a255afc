SELECT balance, version,
       EXISTS (SELECT 1 FROM debits WHERE id = :debit) AS applied
FROM accounts WHERE id = :account;
