-- Broken: only the first visit may bring a companion. Later visits are valid, so a unique key is no fix.
SELECT count(*) = 0 AS is_first FROM guests WHERE email = 'a' \gset
INSERT INTO guests (email) VALUES ('a');
\if :is_first
INSERT INTO guests (email) VALUES (NULL);
\endif
