-- Broken: it issues two receipts. Large sequence values would make their padded numbers collide, and hide that.
SELECT NOT EXISTS (SELECT FROM entries) AS is_due \gset
INSERT INTO entries (wallet, amount, reference) SELECT 1, 5, lpad(nextval('entries_id_seq')::text, 3, '0') WHERE :'is_due';
