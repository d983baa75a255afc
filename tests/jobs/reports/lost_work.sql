CREATE TABLE parts (id int PRIMARY KEY, is_done boolean NOT NULL);
INSERT INTO parts VALUES (1, false), (2, false);
CREATE TABLE comments (id serial PRIMARY KEY, author int NOT NULL);
CREATE TABLE indexed (author int NOT NULL);
CREATE TABLE marks (id int PRIMARY KEY, value int NOT NULL);
INSERT INTO marks VALUES (1, 0), (2, 0);
