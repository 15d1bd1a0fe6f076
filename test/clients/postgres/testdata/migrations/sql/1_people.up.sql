CREATE TYPE mood AS ENUM ('sad', 'fine');
CREATE FUNCTION happy(m mood) RETURNS boolean LANGUAGE sql IMMUTABLE AS $$ SELECT m > 'sad' $$;
CREATE SEQUENCE people_ids START 100;
CREATE TABLE people (id bigint PRIMARY KEY DEFAULT nextval('people_ids'), mood mood NOT NULL, boss bigint REFERENCES people (id));
ALTER SEQUENCE people_ids OWNED BY people.id;
INSERT INTO people (mood) VALUES ('fine'), ('sad');
CREATE VIEW glad AS SELECT id FROM people WHERE happy(mood);
