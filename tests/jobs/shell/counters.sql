CREATE TABLE counters (name text PRIMARY KEY, hits int NOT NULL);
