SELECT balance, version,
       EXISTS (SELECT FROM debits WHERE id = :debit) AS applied
FROM accounts WHERE id = :account;
