SELECT balance, version, EXISTS (
  SELECT FROM debits WHERE id = CAST(:debit AS text) FOR SHARE
) AS applied
FROM accounts WHERE id = :account;
