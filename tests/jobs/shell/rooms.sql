CREATE TABLE audit_log (action text);
CREATE TABLE bookings (id serial PRIMARY KEY, room int, starts timestamptz, ends timestamptz, is_cancelled boolean DEFAULT false);
CREATE TABLE guests (id serial PRIMARY KEY, email text);
CREATE TABLE receipts (year int, number int);
CREATE TABLE staff (id int PRIMARY KEY, is_on_call boolean);
INSERT INTO staff VALUES (1, true), (2, true);
