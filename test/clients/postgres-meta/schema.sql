CREATE TYPE mood AS ENUM ('sad', 'calm', 'glad');
CREATE TYPE address AS (street text, zip int);
CREATE DOMAIN price AS numeric(8, 2) DEFAULT 0 CHECK (VALUE >= 0);
CREATE TABLE author (
  id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  name varchar(40) NOT NULL UNIQUE,
  mood mood DEFAULT 'calm',
  home address,
  tags text[] DEFAULT '{}'
);
CREATE TABLE book (
  id bigserial PRIMARY KEY,
  author_id int NOT NULL REFERENCES author ON DELETE CASCADE,
  title text CHECK (title <> ''),
  cost price,
  title_length int GENERATED ALWAYS AS (length(title)) STORED,
  changed timestamptz DEFAULT now()
);
COMMENT ON TABLE book IS 'Books in print';
COMMENT ON COLUMN book.title IS 'As on the cover';
CREATE INDEX book_title ON book (lower(title)) WHERE cost > 0;
CREATE TABLE sale (
  book_id bigint REFERENCES book,
  day date,
  copies int DEFAULT 1,
  PRIMARY KEY (book_id, day)
) PARTITION BY RANGE (day);
CREATE TABLE sale_2025 PARTITION OF sale FOR VALUES FROM ('2025-01-01') TO ('2026-01-01');
CREATE TABLE "sale-note" (
  id serial PRIMARY KEY,
  book_id bigint,
  day date,
  FOREIGN KEY (book_id, day) REFERENCES sale_2025
);

CREATE VIEW writers AS SELECT id AS writer, name AS "name (full), {short}" FROM author;
CREATE VIEW titles AS SELECT b.title, b.by FROM (SELECT author_id AS by, title FROM book) b;
CREATE VIEW nested_titles AS WITH t AS (SELECT * FROM titles) SELECT by AS who, upper(title) FROM t;
CREATE MATERIALIZED VIEW totals AS SELECT book_id, sum(copies) FROM sale GROUP BY book_id;

CREATE FUNCTION books_of(who int, most int DEFAULT 10) RETURNS SETOF book LANGUAGE sql STABLE
  AS 'SELECT * FROM book WHERE author_id = who LIMIT most';
CREATE FUNCTION counts(VARIADIC ids int[]) RETURNS TABLE (id int, n bigint) LANGUAGE sql
  SECURITY DEFINER SET search_path = public
  AS 'SELECT author_id, count(*) FROM book WHERE author_id = ANY (ids) GROUP BY 1';
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.changed := now(); RETURN NEW; END';
CREATE TRIGGER touch BEFORE INSERT OR UPDATE ON book FOR EACH ROW WHEN (NEW.cost > 0) EXECUTE FUNCTION touch('a', 'b');

ALTER TABLE book ENABLE ROW LEVEL SECURITY;
CREATE POLICY priced ON book FOR UPDATE USING (author_id > 0) WITH CHECK (title IS NOT NULL);
GRANT SELECT, UPDATE (title) ON book TO PUBLIC;

INSERT INTO author (name) VALUES ('Ann'), ('Bob');
