-- Broken: two receipts get one number.
SELECT coalesce(max(number), 0) + 1 AS next FROM receipts WHERE year = 2001 \gset
INSERT INTO receipts (year, number) VALUES (2001, :next);
