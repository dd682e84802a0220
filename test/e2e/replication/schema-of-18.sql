-- The definitions that PostgreSQL 16 to 18 added, for version-18.ts.
CREATE EXTENSION btree_gist;
CREATE TABLE price (
  item int,
  valid daterange,
  net numeric CONSTRAINT has_net NOT NULL CHECK (net > 0) NOT ENFORCED,
  gross numeric(8, 2) GENERATED ALWAYS AS (net * 1.2) NOT NULL,
  cents numeric GENERATED ALWAYS AS (net * 100.0) STORED,
  note text STORAGE external,
  PRIMARY KEY (item, valid WITHOUT OVERLAPS)
);
CREATE TABLE shop (id serial PRIMARY KEY, name text);
CREATE TABLE outlet (size int NOT NULL, PRIMARY KEY (id)) INHERITS (shop);
CREATE TABLE sale (
  id int GENERATED ALWAYS AS IDENTITY,
  item int,
  during daterange,
  shop int REFERENCES shop NOT ENFORCED,
  days int GENERATED ALWAYS AS (upper(during) - lower(during)),
  PRIMARY KEY (item, id),
  UNIQUE (item, during WITHOUT OVERLAPS),
  FOREIGN KEY (item, PERIOD during) REFERENCES price
) PARTITION BY LIST (item);
CREATE TABLE first_sale PARTITION OF sale FOR VALUES IN (1);
INSERT INTO price VALUES (1, '[2020-01-01,2021-01-01)', 10), (1, '[2021-01-01,)', -1);
INSERT INTO sale (item, during, shop) VALUES (1, '[2020-12-24,2021-01-06)', 7);
INSERT INTO outlet (size) VALUES (3);
ALTER TABLE price ADD CONSTRAINT has_note NOT NULL note NOT VALID;
COMMENT ON CONSTRAINT has_net ON price IS 'Before tax';
CREATE VIEW gross AS SELECT item, gross FROM price;
CREATE STATISTICS ON item, net FROM price;
CREATE PUBLICATION prices FOR TABLE price WITH (publish_generated_columns = stored);
