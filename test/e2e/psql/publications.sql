-- psql's descriptions of publications, and of the tables and schemas in them.
CREATE ROLE psql_publisher SUPERUSER;
SET ROLE psql_publisher;
CREATE SCHEMA published;
CREATE TABLE published.item (gone int, id int PRIMARY KEY, price int, note text);
ALTER TABLE published.item DROP COLUMN gone;
CREATE TABLE published.log (line text);
ALTER TABLE published.log REPLICA IDENTITY FULL;
CREATE PUBLICATION cheap FOR TABLE published.item (id, price) WHERE (id < 10 AND price IS NOT NULL), published.log;
CREATE PUBLICATION whole FOR TABLES IN SCHEMA published WITH (publish = 'insert', publish_via_partition_root);
\dRp
\dRp+
\d published.item
\d published.log
\dn+ published
DROP SCHEMA published CASCADE;
DROP PUBLICATION cheap, whole;
RESET ROLE;
DROP ROLE psql_publisher;
