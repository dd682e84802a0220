/** Statements that create, use and drop each kind of object. Every round uses the same names, but gets new ids. */
import type { KINDS } from '../../sql/objects/all-kinds.ts';

interface Life {
  /** Absent if the object comes and goes with another one. */
  readonly create?: string;
  readonly use: string;
  readonly drop?: string;
}

/** Objects are created in this order, and dropped in reverse. A kind that is missing here does not compile. */
export const LIVES: Readonly<Record<keyof typeof KINDS | 'large object' | 'lease', Life>> = {
  role: {
    create: 'CREATE ROLE reader LOGIN',
    use: 'SET ROLE reader; SELECT current_user; RESET ROLE',
    drop: 'DROP OWNED BY reader; DROP ROLE reader',
  },
  schema: {
    create: 'CREATE SCHEMA s',
    use: 'SET search_path = s, public',
    drop: 'DROP SCHEMA s',
  },
  extension: {
    create: 'CREATE EXTENSION fuzzystrmatch; CREATE EXTENSION citext',
    use: "SELECT soundex('a')",
    drop: 'DROP EXTENSION fuzzystrmatch, citext',
  },
  'extension member': { use: "SELECT 'a'::citext = 'A'" },
  type: {
    create: `CREATE TYPE mood AS ENUM ('a'); CREATE DOMAIN positive AS int CHECK (VALUE > 0);
      CREATE TYPE pair AS (a int, b text); CREATE TYPE span AS RANGE (subtype = float8)`,
    use: "SELECT 'a'::mood, 1::positive, (1, 'a')::pair, '[1,2]'::span",
    drop: 'DROP TYPE mood, pair, span; DROP DOMAIN positive',
  },
  'array type': { use: "SELECT '{a}'::mood[]" },
  collation: {
    create: "CREATE COLLATION german (provider = icu, locale = 'de')",
    use: "SELECT 'a' < 'B' COLLATE german",
    drop: 'DROP COLLATION german',
  },
  sequence: {
    create: 'CREATE SEQUENCE ids',
    use: "SELECT nextval('ids')",
    drop: 'DROP SEQUENCE ids',
  },
  table: {
    create: `CREATE TABLE t (id serial PRIMARY KEY, n int); GRANT SELECT ON t TO reader;
      CREATE TABLE parts (id int) PARTITION BY LIST (id); CREATE TABLE part PARTITION OF parts DEFAULT`,
    use: 'INSERT INTO t (n) SELECT generate_series(1, 30)',
    drop: 'DROP TABLE t, parts',
  },
  'row type': { use: 'SELECT r FROM t r' },
  column: {
    create: 'ALTER TABLE t ADD m mood',
    use: 'SELECT m FROM t',
    drop: 'ALTER TABLE t DROP m',
  },
  default: {
    create: "ALTER TABLE t ALTER n SET DEFAULT nextval('ids')",
    use: 'INSERT INTO t DEFAULT VALUES',
    drop: 'ALTER TABLE t ALTER n DROP DEFAULT',
  },
  constraint: {
    create:
      'ALTER TABLE parts ADD CONSTRAINT parent FOREIGN KEY (id) REFERENCES t, ADD CHECK (id > 0)',
    use: 'INSERT INTO parts VALUES (1)',
    drop: 'ALTER TABLE parts DROP CONSTRAINT parent',
  },
  index: {
    create: 'CREATE INDEX i ON t (n)',
    use: 'SELECT id FROM t WHERE n = 1',
    drop: 'DROP INDEX i',
  },
  statistics: {
    create: 'CREATE STATISTICS related ON id, n FROM t',
    use: 'ANALYZE t',
    drop: 'DROP STATISTICS related',
  },
  policy: {
    create: 'ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (n > 0)',
    use: 'SET ROLE reader; TABLE t; RESET ROLE',
    drop: 'DROP POLICY p ON t',
  },
  view: {
    create: 'CREATE VIEW v AS SELECT id FROM t; CREATE MATERIALIZED VIEW kept AS TABLE v',
    use: 'REFRESH MATERIALIZED VIEW kept; TABLE v',
    drop: 'DROP VIEW v CASCADE',
  },
  rule: { use: "SELECT pg_get_viewdef('v'), count(*) FROM pg_rewrite" },
  routine: {
    create: `CREATE FUNCTION f(a int, b int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT count(*) FROM t); END';
      CREATE AGGREGATE total(int) (sfunc = f, stype = int); CREATE PROCEDURE run() LANGUAGE sql AS 'SELECT 1';
      CREATE OPERATOR s.### (function = f, leftarg = int, rightarg = int)`,
    use: 'SELECT total(1 ### 2); CALL run()',
    drop: 'DROP FUNCTION f CASCADE; DROP PROCEDURE run',
  },
  trigger: {
    create: `CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
      CREATE TRIGGER g BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION fire()`,
    use: 'UPDATE t SET n = n + 1 WHERE id = 1',
    drop: 'DROP FUNCTION fire CASCADE',
  },
  'text search dictionary': {
    create: 'CREATE TEXT SEARCH DICTIONARY words (template = simple)',
    use: "SELECT ts_lexize('words', 'a')",
    drop: 'DROP TEXT SEARCH DICTIONARY words',
  },
  'text search configuration': {
    create: 'CREATE TEXT SEARCH CONFIGURATION plain (copy = simple)',
    use: "SELECT to_tsvector('plain', 'a')",
    drop: 'DROP TEXT SEARCH CONFIGURATION plain',
  },
  publication: {
    create: 'CREATE PUBLICATION p',
    use: 'TABLE pg_publication',
    drop: 'DROP PUBLICATION p',
  },
  'published table': {
    create: 'ALTER PUBLICATION p ADD TABLE t',
    use: 'TABLE pg_publication_tables',
  },
  'published schema': {
    create: 'ALTER PUBLICATION p ADD TABLES IN SCHEMA s',
    use: 'TABLE pg_publication_namespace',
  },
  subscription: {
    create:
      "CREATE SUBSCRIPTION sub CONNECTION 'host=127.0.0.1' PUBLICATION p WITH (connect = false, slot_name = NONE)",
    use: 'TABLE pg_stat_subscription',
    drop: 'DROP SUBSCRIPTION sub',
  },
  'event trigger': {
    create: `CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
      CREATE EVENT TRIGGER e ON ddl_command_end EXECUTE FUNCTION note()`,
    use: "COMMENT ON VIEW v IS 'a view'",
    drop: 'DROP FUNCTION note CASCADE',
  },
  'large object': {
    create: "SELECT lo_from_bytea(1, 'a')",
    use: 'SELECT lo_get(1)',
    drop: 'SELECT lo_unlink(1)',
  },
  lease: {
    create: "SELECT coord.grant_lease('1 hour')",
    use: "SELECT coord.try_lock('lock' || id, id) FROM coord.leases",
    drop: 'SELECT coord.revoke_lease((SELECT max(id) FROM coord.leases))',
  },
};
