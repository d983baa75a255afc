CREATE TABLE events (id serial PRIMARY KEY, amount int NOT NULL);
CREATE TABLE summary (id int PRIMARY KEY, total int NOT NULL, last_id int NOT NULL);
INSERT INTO events (amount) VALUES (10);
INSERT INTO summary VALUES (1, 0, 0);
