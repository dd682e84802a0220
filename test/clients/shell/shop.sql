CREATE TYPE mood AS ENUM ('glad', 'sad');
CREATE TABLE customer (
  id serial PRIMARY KEY,
  name varchar(50) NOT NULL UNIQUE,
  price numeric(8, 2) CHECK (price > 0),
  data jsonb DEFAULT '{}',
  tags text[],
  photo bytea,
  seen timestamptz(3),
  nap interval,
  mood mood DEFAULT 'glad'
);
COMMENT ON TABLE customer IS 'those who buy';
CREATE TABLE bill (
  number bigint GENERATED ALWAYS AS IDENTITY (START 100) PRIMARY KEY,
  customer_id int REFERENCES customer ON DELETE CASCADE DEFERRABLE
);
CREATE INDEX bill_customer ON bill (customer_id DESC) WHERE number > 100;
ALTER TABLE bill ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON bill USING (customer_id IN (SELECT id FROM customer WHERE name = CURRENT_USER));
COMMENT ON POLICY own ON bill IS 'of who asks';
CREATE POLICY new ON bill AS RESTRICTIVE FOR INSERT TO pg_monitor WITH CHECK (number > 7);
CREATE VIEW debtor AS SELECT DISTINCT name FROM customer JOIN bill ON customer_id = id;
INSERT INTO customer (name, price, data, tags, photo, seen, nap, mood) VALUES
  (E'ann\'s\t\\', 12.5, '{"list": [1, null]}', '{a,"b,c",NULL}', '\x00ff', '2024-02-29 12:00Z', '26 hours', 'sad'),
  ('bob', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO bill (customer_id) VALUES (1), (1), (2);

CREATE TABLE narrowed (gone int, kept int PRIMARY KEY);
ALTER TABLE narrowed DROP gone;
CREATE FUNCTION announce_ddl() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN NOTIFY ddl; END';
CREATE EVENT TRIGGER announce ON ddl_command_end WHEN TAG IN ('CREATE VIEW', 'GRANT') EXECUTE FUNCTION announce_ddl();
ALTER EVENT TRIGGER announce ENABLE ALWAYS;
COMMENT ON EVENT TRIGGER announce IS 'reloads the API';
