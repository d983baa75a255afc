CREATE TABLE items (id int PRIMARY KEY, state text NOT NULL, owner int, leased_until timestamptz, attempts int NOT NULL);
INSERT INTO items SELECT generate_series(1, 3), 'new', NULL, NULL, 0;
