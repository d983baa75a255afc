-- Correct on its own. It creates the wallet that `first-run-withdraws.sql` needs.
INSERT INTO wallets VALUES (3, 50) ON CONFLICT (id) DO UPDATE SET balance = wallets.balance + 50;
