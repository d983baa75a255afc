CREATE TABLE profiles (name text PRIMARY KEY, phone text, logins int);
