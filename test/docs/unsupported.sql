-- The source of docs/reference/unsupported-sql.md. unsupported-sql.ts describes the format.

CREATE TABLE t (id int PRIMARY KEY, n int, s text);
CREATE VIEW v AS SELECT * FROM t;
CREATE TABLE p (id int, n int) PARTITION BY LIST (id);
CREATE TABLE p1 PARTITION OF p DEFAULT;
CREATE TYPE mood AS ENUM ('ok');
CREATE FUNCTION f(int) RETURNS int IMMUTABLE RETURN $1;
CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';

-- # Statements and kinds of object

-- Rules
CREATE RULE r AS ON DELETE TO t DO INSTEAD NOTHING;

-- Foreign data wrappers, and thus servers, user mappings and foreign tables
CREATE FOREIGN DATA WRAPPER w;

-- `ALTER SYSTEM` [autocommit]
ALTER SYSTEM RESET work_mem;

-- `LOAD`, and thus the providers of `SECURITY LABEL`
LOAD 'plpgsql';

-- Creating, altering and dropping tablespaces
ALTER TABLESPACE pg_default SET (seq_page_cost = 2);

-- Moving all tables of a tablespace
ALTER TABLE ALL IN TABLESPACE pg_default SET TABLESPACE pg_default;

-- Access methods
CREATE ACCESS METHOD m TYPE TABLE HANDLER heap_tableam_handler;

-- Operator classes
CREATE OPERATOR CLASS o FOR TYPE int USING btree AS OPERATOR 1 <;

-- Operator families
CREATE OPERATOR FAMILY o USING btree;

-- Conversions
CREATE CONVERSION c FOR 'LATIN1' TO 'UTF8' FROM iso8859_1_to_utf8;

-- Procedural languages
CREATE LANGUAGE l HANDLER plpgsql_call_handler;

-- Transforms
CREATE TRANSFORM FOR int LANGUAGE sql (TO SQL WITH FUNCTION int4recv(internal));

-- Extensions that are not [built in](extensions.md)
CREATE EXTENSION postgres_fdw;

-- `ALTER EXTENSION ... ADD` and `DROP`
ALTER EXTENSION plpgsql ADD TABLE t;

-- `DEPENDS ON EXTENSION` for a routine
ALTER FUNCTION f DEPENDS ON EXTENSION plpgsql;

-- `DEPENDS ON EXTENSION` for an index
ALTER INDEX t_pkey DEPENDS ON EXTENSION plpgsql;

-- `COPY` with a file or program on the server
COPY t TO '/dev/null';

-- `EXPLAIN DECLARE`
EXPLAIN DECLARE c CURSOR FOR SELECT 1;

-- `EXPLAIN REFRESH`
CREATE MATERIALIZED VIEW m AS SELECT 1;
EXPLAIN REFRESH MATERIALIZED VIEW m;

-- `EXPLAIN ANALYZE` of a statement that creates a table or materialized view
EXPLAIN ANALYZE CREATE TABLE u AS SELECT 1;

-- Comments on built-in operators
COMMENT ON OPERATOR + (int, int) IS 'x';

-- Comments on built-in casts
COMMENT ON CAST (int AS bigint) IS 'x';

-- Comments on operator classes
COMMENT ON OPERATOR CLASS int4_ops USING btree IS 'x';

-- Comments on the row type of a table
COMMENT ON TYPE t IS 'x';

-- # Databases, settings and privileges

-- Database encodings other than UTF-8 [autocommit]
CREATE DATABASE latin ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0;

-- Choosing a database's OID [autocommit]
CREATE DATABASE numbered OID 99999;

-- Renaming the database `postgres`
ALTER DATABASE postgres RENAME TO other;

-- Dropping the database `postgres` [autocommit]
DROP DATABASE postgres;

-- Renaming a system schema
ALTER SCHEMA information_schema RENAME TO other;

-- Multibyte client encodings other than UTF-8
SET client_encoding = 'SJIS';

-- `COPY` in such an encoding
COPY t TO STDOUT (ENCODING 'SJIS');

-- Converting to or from such an encoding
SELECT convert_to('a', 'SJIS');

-- `transform_null_equals`
SET transform_null_equals = on;

-- `array_nulls`
SET array_nulls = off;

-- `xmloption = document`
SET xmloption = document;

-- `xmlbinary = hex`
SET xmlbinary = hex;

-- `exit_on_error`
SET exit_on_error = on;

-- `quote_all_identifiers`
SET quote_all_identifiers = on;

-- Other sets of time zone abbreviations
SET timezone_abbreviations = 'India';

-- Changing the interval or count of TCP keepalives
SET tcp_keepalives_count = 3;

-- Storing `standard_conforming_strings = off` for a role, database or routine
ALTER FUNCTION f SET standard_conforming_strings = off;

-- Privileges on system catalogs
REVOKE SELECT ON pg_class FROM PUBLIC;

-- Privileges on all built-in functions
GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA pg_catalog TO pg_monitor;

-- Privileges on tablespaces
GRANT CREATE ON TABLESPACE pg_default TO PUBLIC;

-- Privileges on languages
GRANT USAGE ON LANGUAGE plpgsql TO PUBLIC;

-- Privileges on parameters
GRANT SET ON PARAMETER work_mem TO PUBLIC;

-- Writing to system catalogs
UPDATE pg_class SET reltuples = 0 WHERE relname = 't';

-- # Queries

-- Operators other than comparisons between row constructors
SELECT ROW('a'::text, 'b'::text) ~<~ ROW('c'::text, 'd'::text);

-- Named arguments for most built-in functions
SELECT * FROM pg_options_to_table(options_array => '{a=1}');

-- Named arguments in a window call
CREATE AGGREGATE total(x int) (SFUNC = int4pl, STYPE = int);
SELECT total(x => n) OVER () FROM t;

-- A keyword operator as an alias without `AS`
SELECT 1 and;

-- Field notation for an aggregate
SELECT t.count FROM t;

-- `TREAT`
SELECT TREAT(1 AS int);

-- `SETOF` in a cast
SELECT 1::SETOF int;

-- Records of different field types in a recursive query
WITH RECURSIVE r(x) AS (SELECT ROW(1) UNION ALL SELECT ROW('a'::text) FROM r WHERE false) SELECT * FROM r;

-- Row locks on system catalogs
SELECT 1 FROM pg_class FOR UPDATE;

-- Row locks on a subquery whose `WITH` query combines rows
SELECT * FROM (WITH w AS (SELECT id FROM t UNION ALL SELECT id FROM t) SELECT * FROM w) s FOR UPDATE;

-- Array literals of uneven depth
SELECT '{{1},{{2}}}'::int[];

-- # System columns

-- `cmin` and `cmax`
SELECT cmin FROM t;

-- Ordering of [`xmin`](row-versions.md)
SELECT * FROM t ORDER BY xmin::text::bigint;

-- The age of a transaction id
SELECT age('1'::xid);

-- `xmin` and `xmax` in a policy
CREATE POLICY o ON t USING (xmin = '1');

-- `xmin` and `xmax` in a trigger's condition
CREATE TRIGGER g AFTER UPDATE ON t FOR EACH ROW WHEN (OLD.xmin = '1') EXECUTE FUNCTION fire();

-- `xmin` and `xmax` in a view's check option
CREATE VIEW w AS SELECT * FROM t WHERE xmin <> '1' WITH CHECK OPTION;
UPDATE w SET n = 1;

-- `ctid` of a system catalog
SELECT ctid FROM pg_class;

-- `ctid` in a policy
CREATE POLICY o ON t USING (ctid IS NOT NULL);

-- `ctid` in a view's check option
CREATE VIEW w AS SELECT * FROM t WHERE ctid IS NOT NULL WITH CHECK OPTION;
UPDATE w SET n = 1;

-- `ctid` in `ON CONFLICT DO UPDATE`
INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET s = t.ctid::text;

-- # Tables, indexes and statistics

-- `CREATE STATISTICS` on an expression
CREATE STATISTICS x ON (n + 1) FROM t;

-- Statistics in another schema than their table
CREATE SCHEMA other;
CREATE STATISTICS other.x ON id, n FROM t;

-- Statistics with another owner than their table
CREATE STATISTICS x ON id, n FROM t;
ALTER STATISTICS x OWNER TO pg_monitor;

-- Naming an index column in `ALTER INDEX`
CREATE INDEX i ON t (abs(n));
ALTER INDEX i ALTER COLUMN abs SET STATISTICS 10;

-- Exclusion constraints with [other operators](tables.md#constraints)
CREATE EXTENSION pg_trgm;
ALTER TABLE t ADD EXCLUDE USING gist (s gist_trgm_ops WITH %);

-- A `reg...` literal that names your own object in an index, generated column or partition key
CREATE INDEX ON t (n) WHERE n::oid = 'f'::regproc;

-- # Views

-- `ON CONFLICT` on a view with an `INSTEAD OF` trigger
CREATE TRIGGER g INSTEAD OF INSERT ON v FOR EACH ROW EXECUTE FUNCTION fire();
INSERT INTO v VALUES (1) ON CONFLICT DO NOTHING;

-- An expression or predicate in the conflict target of a view
CREATE UNIQUE INDEX ON t (lower(s));
INSERT INTO v VALUES (1) ON CONFLICT (lower(s)) DO NOTHING;

-- A user-defined function in the default of a view column
ALTER VIEW v ALTER n SET DEFAULT f(1);

-- Another user-defined type in the default of a view column
ALTER VIEW v ALTER s SET DEFAULT 'ok'::mood::text;

-- Planning a query of an unpopulated materialized view
CREATE MATERIALIZED VIEW m AS SELECT 1 WITH NO DATA;
EXPLAIN SELECT * FROM m;

-- A check option that uses `tableoid` of a table with children
CREATE TABLE u () INHERITS (t);
CREATE VIEW w AS SELECT * FROM t WHERE tableoid <> 0 WITH CHECK OPTION;
UPDATE w SET n = 1;

-- # Partitions and inheritance

-- `WHERE CURRENT OF` on a table with partitions or children
INSERT INTO p VALUES (1);
DECLARE c CURSOR FOR SELECT * FROM p FOR UPDATE;
FETCH c;
DELETE FROM p WHERE CURRENT OF c;

-- Changing the type of a referenced column of a partitioned table, also to widen it
ALTER TABLE p ADD UNIQUE (id, n);
ALTER TABLE t ADD FOREIGN KEY (id, n) REFERENCES p (id, n);
ALTER TABLE p ALTER n TYPE bigint;

-- Making an inherited column an identity column
CREATE TABLE u (n int GENERATED ALWAYS AS IDENTITY) INHERITS (t);

-- Making an inherited column a generated column
CREATE TABLE u (n int GENERATED ALWAYS AS (1) STORED) INHERITS (t);

-- `TABLESAMPLE` if only a descendant has a primary key
ALTER TABLE p1 ADD PRIMARY KEY (id);
SELECT * FROM p TABLESAMPLE SYSTEM (10);

-- Detaching a partition with pending deferred checks
ALTER TABLE p1 ADD FOREIGN KEY (id) REFERENCES t INITIALLY DEFERRED;
INSERT INTO p VALUES (1);
ALTER TABLE p DETACH PARTITION p1;

-- `satisfies_hash_partition`
CREATE TABLE u (n int) PARTITION BY HASH (n);
SELECT satisfies_hash_partition('u'::regclass, 2, 0, 1);

-- # Temporary objects

-- A temporary child of a permanent table
CREATE TEMP TABLE u () INHERITS (t);

-- Temporary types and domains
CREATE TYPE pg_temp.e AS ENUM ('a');

-- Temporary collations
CREATE COLLATION pg_temp.c FROM "C";

-- A temporary relation with the name of a system relation
CREATE TEMP TABLE pg_settings AS SELECT * FROM pg_settings;

-- Renaming a temporary relation to such a name
CREATE TEMP VIEW w AS SELECT 1;
ALTER VIEW w RENAME TO pg_class;

-- A permanent object that depends on a temporary one
CREATE TEMP SEQUENCE q;
ALTER TABLE t ALTER n SET DEFAULT nextval('q');

-- A permanent SQL-standard body that names a temporary table
CREATE TEMP TABLE u (n int);
CREATE FUNCTION g() RETURNS int RETURN (SELECT n FROM u);

-- # Types

-- Base types and shell types, and thus a range type's `canonical`
CREATE TYPE b;

-- Changing a built-in type
ALTER TYPE money RENAME TO cash;

-- Columns of type `aclitem`
CREATE TABLE u (a aclitem);

-- Storing the row type of a view
CREATE TABLE u (a v);

-- Storing the row type of a system table
CREATE TABLE u (a pg_am);

-- Renaming a range type
CREATE TYPE r AS RANGE (subtype = int);
ALTER TYPE r RENAME TO other;

-- A range of a user-defined or `reg...` type
CREATE TYPE r AS RANGE (subtype = mood);

-- A range type with `subtype_opclass`
CREATE TYPE r AS RANGE (subtype = text, subtype_opclass = text_pattern_ops);

-- A range type with an ICU collation
CREATE TYPE r AS RANGE (subtype = text, collation = "de-x-icu");

-- A multirange type in another schema
CREATE SCHEMA other;
CREATE TYPE r AS RANGE (subtype = int, multirange_type_name = other.m);

-- Dropping an attribute of an indexed composite type
CREATE TYPE c AS (a int, b int);
CREATE TABLE u (x c UNIQUE);
ALTER TYPE c DROP ATTRIBUTE b;

-- A change of a type that invalidates a stored expression
CREATE TYPE c AS (a int);
CREATE TABLE u (x c GENERATED ALWAYS AS (ROW(1)) STORED);
ALTER TYPE c ADD ATTRIBUTE b int;

-- The type `cid`, and internal types such as `pg_node_tree`
SELECT '1'::cid;

-- # Collations

-- Changing a built-in collation
ALTER COLLATION "de-x-icu" RENAME TO german;

-- A user-defined collation in a default, check or index predicate
CREATE COLLATION own FROM "de-x-icu";
CREATE INDEX ON t (n) WHERE s COLLATE own > 'a';

-- A nondeterministic exclusion constraint
CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE u (s text COLLATE ci, EXCLUDE (s WITH =));

-- A nondeterministic collation of [a rare variant](collations.md#differences-from-postgresql)
CREATE COLLATION c (provider = icu, locale = 'und-u-co-emoji', deterministic = false);

-- `others` (`zzzz`) in a reordering of scripts
CREATE COLLATION own (provider = icu, locale = 'und-u-kr-zzzz-digit');

-- An index on a composite type with a collated field
CREATE TYPE c AS (s text COLLATE "de-x-icu");
CREATE TABLE u (x c UNIQUE);

-- # Routines and triggers

-- Languages other than SQL and PL/pgSQL
CREATE FUNCTION g(int) RETURNS int LANGUAGE internal AS 'int4abs';

-- Planner support functions
ALTER FUNCTION f SUPPORT textlike_support;

-- Changing a built-in function
ALTER FUNCTION pg_catalog.pi() RENAME TO other;

-- Renaming a function of some extensions
CREATE EXTENSION pg_trgm;
ALTER FUNCTION similarity RENAME TO other;

-- A `record` function without `OUT` parameters outside `FROM`
CREATE FUNCTION g() RETURNS record LANGUAGE plpgsql AS 'BEGIN RETURN ROW(1, 2); END';
SELECT g();

-- A result column of type `record`
CREATE FUNCTION g(OUT a int, OUT b record) LANGUAGE plpgsql AS 'BEGIN b := ROW(1); END';
SELECT g();

-- Changing the field types of a row nested in a record variable
DO 'DECLARE r record; BEGIN SELECT ARRAY[ROW(1)] AS a INTO r; r.a[2] := ROW(true); END';

-- Passing a child's row as its parent's without a cast
CREATE TABLE u () INHERITS (t);
CREATE FUNCTION g(t) RETURNS int RETURN 1;
SELECT g(u) FROM u;

-- `NEW.tableoid` in a trigger
CREATE FUNCTION g() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM NEW.tableoid; RETURN NEW; END';
CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION g();
INSERT INTO t VALUES (1);

-- A function that uses tables or session state in an index or generated column
CREATE FUNCTION g(int) RETURNS int IMMUTABLE RETURN (SELECT max(n) FROM p);
CREATE INDEX ON t (g(n));

-- Changing an indexed function so that it needs a session
CREATE INDEX ON t (f(n));
CREATE OR REPLACE FUNCTION f(int) RETURNS int IMMUTABLE RETURN (SELECT max(n) FROM p);

-- Replacing the function of a partition key
CREATE TABLE u (n int) PARTITION BY LIST (f(n));
CREATE OR REPLACE FUNCTION f(int) RETURNS int IMMUTABLE RETURN 2;

-- A rename after which a table's expression would call another function
ALTER TABLE t ADD CHECK (f(n::smallint) > 0);
CREATE FUNCTION g(smallint) RETURNS int RETURN 1;
ALTER TABLE t ADD CHECK (g(n::smallint) > 0);
ALTER FUNCTION f RENAME TO g;

-- DDL in a `table_rewrite` trigger
CREATE FUNCTION g() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN CREATE TABLE IF NOT EXISTS u (); END';
CREATE EVENT TRIGGER e ON table_rewrite EXECUTE FUNCTION g();
ALTER TABLE p ALTER n TYPE bigint;

-- # Aggregates, operators and casts

-- Ordered-set aggregates
CREATE AGGREGATE a(ORDER BY int) (SFUNC = int4pl, STYPE = int);

-- Variadic aggregates
CREATE AGGREGATE a(VARIADIC int[]) (SFUNC = array_cat, STYPE = int[]);

-- Aggregates with the state type `internal`
CREATE AGGREGATE a(numeric) (SFUNC = numeric_avg_accum, STYPE = internal, FINALFUNC = numeric_avg);

-- Overriding a built-in boolean operator
CREATE FUNCTION g(int, int) RETURNS bool RETURN true;
CREATE OPERATOR = (LEFTARG = int, RIGHTARG = int, FUNCTION = g);

-- A user-defined operator with `ANY` or `ALL`
CREATE FUNCTION g(int, int) RETURNS bool RETURN true;
CREATE OPERATOR === (LEFTARG = int, RIGHTARG = int, FUNCTION = g);
SELECT 1 === ANY (ARRAY[1]);

-- `ALTER OPERATOR ... SET`
CREATE OPERATOR @@@ (RIGHTARG = int, FUNCTION = f);
ALTER OPERATOR @@@ (NONE, int) SET (RESTRICT = NONE);

-- Casts `WITHOUT FUNCTION`
CREATE CAST (int AS date) WITHOUT FUNCTION;

-- Casts of domains
CREATE DOMAIN d AS int;
CREATE CAST (d AS mood) WITH INOUT;

-- A cast function to or from a string type
CREATE FUNCTION g(text) RETURNS mood RETURN 'ok'::mood;
CREATE CAST (text AS mood) WITH FUNCTION g(text);

-- A cast function with several arguments
CREATE FUNCTION g(mood, int) RETURNS int RETURN 1;
CREATE CAST (mood AS int) WITH FUNCTION g(mood, int);

-- A built-in or polymorphic cast function
CREATE CAST (float8 AS timestamptz) WITH FUNCTION to_timestamp(float8);

-- # Text search

-- The template `ispell`
CREATE TEXT SEARCH DICTIONARY d (TEMPLATE = ispell, DictFile = ispell_sample, AffFile = ispell_sample);

-- The template `synonym`
CREATE TEXT SEARCH DICTIONARY d (TEMPLATE = synonym, SYNONYMS = synonym_sample);

-- The template `thesaurus`
CREATE TEXT SEARCH DICTIONARY d (TEMPLATE = thesaurus, DictFile = thesaurus_sample, Dictionary = english_stem);

-- User-defined templates
CREATE TEXT SEARCH TEMPLATE m (LEXIZE = dsimple_lexize);

-- User-defined parsers
CREATE TEXT SEARCH PARSER r (START = prsd_start, GETTOKEN = prsd_nexttoken, END = prsd_end, LEXTYPES = prsd_lextype);

-- Yiddish stemming
SELECT to_tsvector('yiddish', 'word');

-- Nepali stop words, and your own files of stop words
SELECT to_tsvector('nepali', 'word');

-- Changing a built-in configuration or dictionary
ALTER TEXT SEARCH CONFIGURATION english DROP MAPPING FOR url;

-- A user-defined configuration as the default
CREATE TEXT SEARCH CONFIGURATION c (COPY = english);
SET default_text_search_config = 'public.c';

-- A user-defined configuration in a check or index predicate
CREATE TEXT SEARCH CONFIGURATION c (COPY = english);
ALTER TABLE t ADD CHECK (to_tsvector('c', s) <> '');

-- An index that takes a user-defined configuration from a column
CREATE TEXT SEARCH CONFIGURATION c (COPY = english);
CREATE TABLE u (c regconfig, s text);
CREATE INDEX ON u USING gin (to_tsvector(c, s));
INSERT INTO u VALUES ('c', 'word');

-- Changing a configuration that an index or generated column uses
CREATE TEXT SEARCH CONFIGURATION c (COPY = english);
CREATE INDEX ON t USING gin (to_tsvector('c', s));
ALTER TEXT SEARCH CONFIGURATION c DROP MAPPING FOR url;

-- # Built-in functions and operators

-- `xpath` and `xpath_exists`
SELECT xpath('/a', '<a/>');

-- `XMLTABLE`
SELECT * FROM XMLTABLE('/a' PASSING '<a/>' COLUMNS b int);

-- `XMLEXISTS`
SELECT XMLEXISTS('/a' PASSING '<a/>');

-- `XMLPI`
SELECT XMLPI(NAME a);

-- `XMLROOT`
SELECT XMLROOT('<a/>', VERSION '1.0');

-- `IS DOCUMENT`
SELECT '<a/>'::xml IS DOCUMENT;

-- Mapping tables, queries, cursors, schemas and databases to XML
SELECT table_to_xml('t', true, true, '');

-- Geometric operators that [Types](types.md#geometry) does not list
SELECT polygon '(0,0),(1,1),(1,0)' && polygon '(0,0),(1,1),(0,1)';

-- `ishorizontal`, `isvertical`, `isparallel` and `isperp`
SELECT ishorizontal(point '0,0', point '1,0');

-- `to_ascii`
SELECT to_ascii('a', 'LATIN1');

-- `cash_words`
SELECT cash_words('1');

-- `mxid_age`
SELECT mxid_age('1');

-- Files on the server
SELECT pg_read_file('PG_VERSION');

-- `lo_import` and `lo_export` on the server
SELECT lo_import('PG_VERSION');

-- The paths of data files
SELECT pg_relation_filepath('t');

-- `pg_stat_reset` and its variants
SELECT pg_stat_reset_shared('bgwriter');

-- Snapshots of statistics
SELECT pg_stat_clear_snapshot();

-- Commit timestamps of transaction ids
SELECT pg_xact_commit_timestamp(s::xid) FROM t;

-- `pg_control_init` and `pg_control_recovery`
SELECT pg_control_init();

-- Log rotation
SELECT pg_rotate_logfile();

-- Memory contexts
SELECT pg_get_backend_memory_contexts();

-- `pg_safe_snapshot_blocking_pids`
SELECT pg_safe_snapshot_blocking_pids(1);

-- `pg_extension_update_paths`
SELECT pg_extension_update_paths('plpgsql');

-- `pg_import_system_collations`
SELECT pg_import_system_collations('public') FROM t;

-- Many undocumented functions, such as `textlen`
SELECT textlen('a');

-- Built-in operators in `regoper` and `regoperator`
SELECT '+(int,int)'::regoperator;

-- BRIN and GIN maintenance
CREATE INDEX i ON t USING brin (n);
SELECT brin_summarize_new_values('i');

-- Column compression
SELECT pg_column_compression('a'::text);

-- Collation versions
SELECT pg_collation_actual_version(950);

-- `pg_tablespace_databases`
SELECT pg_tablespace_databases(1663);

-- Object addresses of uncommon kinds
SELECT pg_get_object_address('operator class', '{btree,int4_ops}', '{}');

-- Public-key encryption
CREATE EXTENSION pgcrypto;
SELECT pgp_pub_encrypt(s, '') FROM t;

-- The raw ciphers `des`, `3des` and `cast5`
CREATE EXTENSION pgcrypto;
SELECT encrypt('a', 'key', '3des');

-- The OpenPGP ciphers `3des` and `cast5`
CREATE EXTENSION pgcrypto;
SELECT pgp_sym_encrypt('a', 'key', 'cipher-algo=3des');

-- Password hashes of the kind `$2x$`
CREATE EXTENSION pgcrypto;
SELECT crypt('a', '$2x$04$' || repeat('a', 22));

-- `crypt` or `pgp_sym_decrypt` in an index
CREATE EXTENSION pgcrypto;
CREATE INDEX ON t (crypt(s, s));

-- The row types of `tablefunc`
CREATE EXTENSION tablefunc;
SELECT NULL::tablefunc_crosstab_2;

-- # Replication and prepared transactions

-- Physical replication
SELECT pg_create_physical_replication_slot('s');

-- Base backups
SELECT pg_backup_start('b', true);

-- Functions for WAL files and recovery
SELECT pg_create_restore_point('r');

-- Replication origins
SELECT pg_replication_origin_create('o');

-- Two-phase decoding
SELECT pg_create_logical_replication_slot('l', 'pgoutput', true, true);

-- Two-phase subscriptions
CREATE SUBSCRIPTION s CONNECTION 'host=127.0.0.1' PUBLICATION p WITH (connect = false, two_phase);

-- `PREPARE TRANSACTION`, and thus `COMMIT PREPARED` and `ROLLBACK PREPARED`
PREPARE TRANSACTION 'x';

-- # SQL of PostgreSQL 16 to 18

-- `login` event triggers [18]
CREATE FUNCTION g() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
CREATE EVENT TRIGGER e ON login EXECUTE FUNCTION g();

-- `NOT NULL NO INHERIT` [18]
CREATE TABLE u (n int NOT NULL NO INHERIT);

-- A `NOT VALID` foreign key on a partitioned table [18]
ALTER TABLE p ADD FOREIGN KEY (id) REFERENCES t NOT VALID;

-- `NULLS NOT DISTINCT` in a temporal key [18]
CREATE TABLE u (a int4range, b int4range, UNIQUE NULLS NOT DISTINCT (a, b WITHOUT OVERLAPS));

-- A child with its own generation expression [18]
ALTER TABLE p ADD g int GENERATED ALWAYS AS (1) STORED;
ALTER TABLE p1 ALTER g SET EXPRESSION AS (2);

-- `SET EXPRESSION` on a key of a referenced partitioned table [18]
ALTER TABLE p ADD g int GENERATED ALWAYS AS (1) STORED, ADD UNIQUE (id, g);
ALTER TABLE t ADD FOREIGN KEY (id, n) REFERENCES p (id, g);
ALTER TABLE p ALTER g SET EXPRESSION AS (2);

-- Custom ICU rules [18]
CREATE COLLATION c (provider = icu, locale = 'und', rules = '&b < a');

-- `XMLSERIALIZE` with `INDENT` [18]
SELECT XMLSERIALIZE(DOCUMENT '<a/>' AS text INDENT);

-- Failover subscriptions [18]
CREATE SUBSCRIPTION s CONNECTION 'host=127.0.0.1' PUBLICATION p WITH (connect = false, failover);

-- SHA-2 password hashes [18]
CREATE EXTENSION pgcrypto;
SELECT crypt('a', '$5$salt');

-- WAL summaries [18]
SELECT pg_available_wal_summaries();

-- I/O statistics of a backend [18]
SELECT pg_stat_get_backend_io(1);

-- New hash functions [18]
SELECT hashbool(true);
