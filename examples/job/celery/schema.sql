CREATE TABLE invoices (id serial PRIMARY KEY, amount int NOT NULL, is_settled boolean NOT NULL DEFAULT false);
CREATE TABLE credits (id serial PRIMARY KEY, invoice int NOT NULL REFERENCES invoices, amount int NOT NULL);
