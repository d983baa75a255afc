-- Each job here debits this account, and loses an update. Comments mark the lines that its report must name.
CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL);
INSERT INTO accounts VALUES (1, 100);
