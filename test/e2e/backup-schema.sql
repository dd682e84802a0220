-- One object of every kind, for backup.test.ts. It is loaded into two databases, after the roles were created.
CREATE SCHEMA app AUTHORIZATION keeper;
CREATE EXTENSION citext SCHEMA app;
CREATE EXTENSION pg_trgm;
CREATE EXTENSION earthdistance SCHEMA app CASCADE;
CREATE COLLATION app.german (provider = icu, locale = 'de-DE');
CREATE TYPE app.mood AS ENUM ('sad', 'fine');
ALTER TYPE app.mood ADD VALUE 'glad' BEFORE 'fine';
CREATE DOMAIN app.price AS numeric(10, 2) DEFAULT 1 CHECK (VALUE >= 0);
CREATE TYPE app.address AS (street text, mood app.mood);
CREATE TYPE app.span AS RANGE (subtype = float8);
CREATE TEXT SEARCH DICTIONARY app.plain (TEMPLATE = simple);
CREATE TEXT SEARCH CONFIGURATION app.words (COPY = english);
ALTER TEXT SEARCH CONFIGURATION app.words ALTER MAPPING FOR asciiword WITH app.plain;
CREATE SEQUENCE app.tickets START 1000 INCREMENT 7;

CREATE FUNCTION app.twice(n int) RETURNS int IMMUTABLE LANGUAGE sql RETURN 2 * n;
CREATE FUNCTION app.longer(a text, b text) RETURNS text IMMUTABLE STRICT LANGUAGE sql
  AS $$ SELECT CASE WHEN length(b) > length(a) THEN b ELSE a END $$;
CREATE FUNCTION app.rank(m app.mood) RETURNS int IMMUTABLE LANGUAGE sql RETURN length(m::text);
CREATE AGGREGATE app.longest(text) (SFUNC = app.longer, STYPE = text);
CREATE OPERATOR app.<#> (LEFTARG = text, RIGHTARG = text, FUNCTION = app.longer);
CREATE CAST (app.mood AS int) WITH FUNCTION app.rank(app.mood);

CREATE TABLE app.customers (
  id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  email app.citext UNIQUE,
  name text COLLATE app.german,
  home app.address,
  hours app.span,
  tags jsonb,
  ticket bigint DEFAULT nextval('app.tickets'),
  doubled int GENERATED ALWAYS AS (app.twice(length(name))) STORED
);
CREATE INDEX ON app.customers USING gin (tags);
CREATE INDEX ON app.customers USING gist (app.ll_to_earth(id, 0));
CREATE INDEX ON app.customers (app.twice(id)) WHERE id > 10;
CREATE STATISTICS app.together ON name, ticket FROM app.customers;
CREATE TABLE app.orders (
  id serial,
  customer int NOT NULL REFERENCES app.customers ON DELETE CASCADE,
  total app.price,
  PRIMARY KEY (id)
) PARTITION BY RANGE (id);
CREATE TABLE app.old_orders PARTITION OF app.orders FOR VALUES FROM (MINVALUE) TO (100);
CREATE TABLE app.new_orders PARTITION OF app.orders DEFAULT;
CREATE TABLE app.notes (body text, mood app.mood DEFAULT 'glad');
CREATE TABLE app.urgent_notes (due date) INHERITS (app.notes);
CREATE INDEX ON app.notes USING gin (to_tsvector('app.words', body));

CREATE FUNCTION app.note_order() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO app.notes VALUES ('order ' || NEW.id);
  RETURN NEW;
END $$;
CREATE TRIGGER note AFTER INSERT ON app.orders FOR EACH ROW EXECUTE FUNCTION app.note_order();
CREATE PROCEDURE app.place(who int) LANGUAGE sql
  BEGIN ATOMIC INSERT INTO app.orders (customer) VALUES (who); END;

INSERT INTO app.customers (email, name, home, hours, tags)
  SELECT 'C' || n || '@example.test', 'Customer ' || n, ROW('Street ' || n, 'glad')::app.address,
    app.span(n, n + 0.5), jsonb_build_object('group', n % 5)
  FROM generate_series(1, 200) n;
INSERT INTO app.orders (customer, total) SELECT n % 200 + 1, n FROM generate_series(1, 300) n;
INSERT INTO app.urgent_notes VALUES ('call back', 'sad', '2030-01-01');

CREATE VIEW app.spending AS SELECT customer, sum(total) FROM app.orders GROUP BY customer;
CREATE MATERIALIZED VIEW app.summary AS SELECT app.longest(body), count(*) FROM app.notes;
ALTER TABLE app.customers ENABLE ROW LEVEL SECURITY;
CREATE POLICY first_ten ON app.customers TO readers USING (id <= 10);
ALTER TABLE app.notes OWNER TO keeper;
GRANT USAGE ON SCHEMA app TO readers;
GRANT SELECT ON app.customers, app.spending TO readers;
GRANT UPDATE (name) ON app.customers TO ann;
ALTER DEFAULT PRIVILEGES FOR ROLE keeper IN SCHEMA app GRANT SELECT ON TABLES TO readers;
COMMENT ON TABLE app.customers IS 'People who order';
COMMENT ON TYPE app.mood IS 'How they feel';
