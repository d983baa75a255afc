SELECT balance, version, (
  -- The lock makes this commit wait until the debit is replicated.
  SELECT true FROM debits JOIN accounts ON accounts.id = debits.account
  WHERE debits.id = CAST(:debit AS text) FOR KEY SHARE OF accounts
) AS applied
FROM accounts WHERE id = :account;
