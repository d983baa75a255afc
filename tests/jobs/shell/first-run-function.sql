-- Creates the counter safely, and from then on loses updates. Every call looks the same to its client.
CREATE TABLE counters (id int PRIMARY KEY, total int NOT NULL);
CREATE FUNCTION count_visit() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  known int := (SELECT total FROM counters);
BEGIN
  INSERT INTO counters VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET total = coalesce(known, counters.total) + 1;
END $$;
