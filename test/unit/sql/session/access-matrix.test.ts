/**
 * Tests every way to reach data (access-paths.ts) against every way to deny access. A marker value must never reach the
 * denied role.
 *
 * A control run executes the same statements with all privileges, to show that each of them does reach the marker. The
 * control runs first, so cached plans, prepared statements and historical data all date from when the role had access.
 */
import { describe, expect, it } from 'vitest';
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { makeHarness } from '../../../support/sql-harness.ts';
import type { AccessPath } from './access-paths.ts';
import { ACCESS_PATHS } from './access-paths.ts';

const MARKER = 'zqmarker';

const COLUMNS = `id int NOT NULL, tenant text NOT NULL DEFAULT 'ann', secret text, n int CHECK (n > 0)`;
/** The rows with the marker belong to another tenant. */
const ROWS = `SELECT g, CASE g WHEN 1 THEN 'ann' ELSE 'bob' END, CASE g WHEN 1 THEN '1' ELSE '${MARKER}' END, g
  FROM generate_series(1, 4) g`;

const PLAIN = `CREATE TABLE app.t (${COLUMNS}, PRIMARY KEY (id)); INSERT INTO app.t ${ROWS}`;
/**
 * Layouts other than the plain table run only every fifth path, to keep the test short. The step is coprime with the
 * lengths of the combined lists, so the sample includes every expression and every statement that returns a result.
 */
const SAMPLE_STEP = 5;

/** How the rows of `app.t` are stored. */
const LAYOUTS: Readonly<Record<string, string>> = {
  'a plain table': PLAIN,
  'a partitioned table': `
    CREATE TABLE app.t (${COLUMNS}, PRIMARY KEY (id)) PARTITION BY RANGE (id);
    CREATE TABLE low PARTITION OF app.t FOR VALUES FROM (0) TO (3);
    CREATE TABLE rest PARTITION OF app.t DEFAULT;
    INSERT INTO app.t ${ROWS}`,
  // Row 2 is in the parent too, because ON CONFLICT does not check child tables.
  'a table with a child': `
    CREATE TABLE app.t (${COLUMNS}, PRIMARY KEY (id));
    CREATE TABLE child (extra int) INHERITS (app.t);
    INSERT INTO child ${ROWS};
    INSERT INTO app.t ${ROWS} WHERE g = 2`,
};

const OTHER_TABLES: Readonly<Record<string, string>> = {
  unique_key: `(${COLUMNS}, UNIQUE (n, secret), UNIQUE (id))`,
  deferred_key: `(${COLUMNS}, UNIQUE (n, secret) DEFERRABLE)`,
  excluding: `(${COLUMNS}, EXCLUDE (n WITH =, secret WITH =))`,
  referring: `(${COLUMNS}, FOREIGN KEY (n, secret) REFERENCES app.unique_key (n, secret))`,
  // The SET NULL action violates the check constraint.
  nulled: `(${COLUMNS}, CHECK (id <> 4 OR n IS NOT NULL), FOREIGN KEY (n) REFERENCES app.unique_key (id) ON DELETE SET NULL)`,
  by_key: `(${COLUMNS}) PARTITION BY RANGE (n, secret);
    CREATE TABLE app.by_key_part PARTITION OF app.by_key FOR VALUES FROM (0, MINVALUE) TO (9, MAXVALUE)`,
};
const TABLES = ['t', 'by_key_part', ...Object.keys(OTHER_TABLES)].map((name) => `app.${name}`);
const ALL_TABLES = TABLES.join(', ');

const SHARED_OBJECTS = `
  DELETE FROM app.referring WHERE id = 4;
  ANALYZE app.unique_key;
  CREATE EXTENSION tablefunc;
  ${TABLES.map((table) => `CREATE POLICY own ON ${table} USING (tenant = current_user)`).join(';')};
  CREATE VIEW front.invoker WITH (security_invoker) AS TABLE app.t;
  CREATE VIEW front.around_invoker AS TABLE front.invoker;
  CREATE VIEW front.checked AS SELECT id, n FROM app.t WHERE n < 10 WITH CHECK OPTION;
  CREATE VIEW front.checked_by_query AS SELECT id, n FROM app.t WHERE n < (SELECT 10) WITH CHECK OPTION;
  GRANT USAGE ON SCHEMA app, front TO ann;
  GRANT ALL ON ALL TABLES IN SCHEMA app, front TO ann`;

const OWN_OBJECTS = `
  CREATE TABLE own.log AS SELECT '' AS line;
  CREATE TABLE own.changed (a int);
  CREATE TABLE own.triggering (a int);
  CREATE VIEW own.plain AS TABLE app.t;
  CREATE VIEW own.barrier WITH (security_barrier) AS SELECT * FROM app.t WHERE n IN (SELECT generate_series(1, 4));
  CREATE VIEW own.instead AS TABLE app.t;
  CREATE MATERIALIZED VIEW own.stored AS TABLE app.t WITH NO DATA;
  CREATE FUNCTION own.saw(text) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE '%', $1; RETURN true; END $$;
  CREATE FUNCTION own.text_of(anyelement) RETURNS text LANGUAGE sql AS 'SELECT $1::text';
  CREATE FUNCTION own.in_sql() RETURNS SETOF text LANGUAGE sql AS 'SELECT secret FROM app.t';
  CREATE FUNCTION own.as_definer() RETURNS SETOF text LANGUAGE sql SECURITY DEFINER AS 'SELECT secret FROM app.t';
  CREATE FUNCTION own.in_standard_body() RETURNS text RETURN (SELECT max(secret) FROM app.t);
  CREATE FUNCTION own.in_plpgsql() RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT max(secret) FROM app.t); END $$;
  CREATE PROCEDURE own.by_cursor() LANGUAGE plpgsql AS $$
    DECLARE c CURSOR FOR TABLE app.t; BEGIN FOR r IN c LOOP RAISE NOTICE '%', r; END LOOP; END $$;
  CREATE FUNCTION own.on_insert() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN RAISE NOTICE '%', (SELECT max(secret) FROM app.t); RETURN NEW; END $$;
  CREATE FUNCTION own.on_update() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE '%', OLD; RETURN NEW; END $$;
  CREATE TRIGGER tell AFTER INSERT ON own.triggering FOR EACH ROW EXECUTE FUNCTION own.on_insert();
  CREATE TRIGGER tell INSTEAD OF UPDATE ON own.instead FOR EACH ROW EXECUTE FUNCTION own.on_update();
  PREPARE prepared AS TABLE app.t`;

interface Denial {
  readonly deny: string;
  readonly allow: string;
}

const forEachTable = (statement: (table: string) => string): string =>
  TABLES.map(statement).join(';');

/** Ways to deny access. Each one leaves all other privileges of the role in place. */
const DENIALS: Readonly<Record<string, Denial>> = {
  table: {
    deny: `REVOKE SELECT ON ${ALL_TABLES} FROM ann`,
    allow: `GRANT SELECT ON ${ALL_TABLES} TO ann`,
  },
  column: {
    deny: `REVOKE SELECT ON ${ALL_TABLES} FROM ann; GRANT SELECT (id, tenant, n) ON ${ALL_TABLES} TO ann`,
    allow: `GRANT SELECT ON ${ALL_TABLES} TO ann`,
  },
  schema: {
    deny: 'REVOKE USAGE ON SCHEMA app FROM ann',
    allow: 'GRANT USAGE ON SCHEMA app TO ann',
  },
  policy: {
    deny: forEachTable((table) => `ALTER TABLE ${table} ENABLE ROW LEVEL SECURITY`),
    allow: forEachTable((table) => `ALTER TABLE ${table} DISABLE ROW LEVEL SECURITY`),
  },
};

const sinkOf = (session: Session): CollectingSink => new CollectingSink(() => session.format());

async function run(session: Session, text: string): Promise<void> {
  await session.simpleQuery(text, sinkOf(session));
}

async function openSessions(layout: string): Promise<{ admin: Session; ann: Session }> {
  const harness = makeHarness();
  const [admin, ann] = [await harness.open(), await harness.open()];
  await run(
    admin,
    'CREATE ROLE ann; CREATE SCHEMA app; CREATE SCHEMA front; CREATE SCHEMA own AUTHORIZATION ann',
  );
  await run(admin, layout);
  for (const [name, definition] of Object.entries(OTHER_TABLES)) {
    await run(admin, `CREATE TABLE app.${name} ${definition}; INSERT INTO app.${name} ${ROWS}`);
  }
  await run(admin, SHARED_OBJECTS);
  await run(ann, 'SET SESSION AUTHORIZATION ann');
  await run(ann, OWN_OBJECTS);
  harness.time.advance(10_000);
  await run(ann, 'ALTER TABLE own.changed ADD COLUMN b int');
  return { admin, ann };
}

/** Runs a path, and returns everything that the client receives. The statements are rolled back afterwards. */
async function received(session: Session, { statements }: AccessPath): Promise<string> {
  const sink = sinkOf(session);
  let failure: unknown[] = [];
  await run(session, 'BEGIN');
  try {
    for (const statement of statements) await session.simpleQuery(statement, sink);
  } catch (error) {
    if (!(error instanceof SqlError) || error.sqlState === 'XX000') throw error;
    failure = [error.message, error.detail, error.hint, error.context, error.internal];
  }
  await run(session, 'ROLLBACK');
  const rows = sink.results.map((result) => result.rows);
  return JSON.stringify([rows, sink.copyOutput, sink.notices, failure]);
}

/** Returns the paths that reveal the marker if `isReached` is true, and otherwise those that do not. */
async function pathsWhere(
  session: Session,
  paths: readonly AccessPath[],
  isReached: boolean,
): Promise<string[]> {
  const found: string[] = [];
  for (const path of paths) {
    const text = await received(session, path);
    if (text.includes(MARKER) === isReached) found.push(`${path.statements.join('; ')}: ${text}`);
  }
  return found;
}

describe('a secret marker value', () => {
  it.each(Object.entries(LAYOUTS))(
    'is visible to a role only with the required privileges, in %s',
    async (_name, layout) => {
      const { admin, ann } = await openSessions(layout);
      const all =
        layout === PLAIN ? ACCESS_PATHS : ACCESS_PATHS.filter((_, i) => i % SAMPLE_STEP === 0);
      expect(await pathsWhere(ann, all, false), 'control').toEqual([]);
      for (const [name, { deny, allow }] of Object.entries(DENIALS)) {
        const paths = all.filter(({ needsNoSchema }) => name !== 'schema' || !needsNoSchema);
        await run(admin, deny);
        expect(await pathsWhere(ann, paths, true), `denied by ${name}`).toEqual([]);
        await run(admin, allow);
      }
      // Check that access was restored, so that no denial has masked a later one.
      expect(await pathsWhere(ann, ACCESS_PATHS.slice(0, 1), false)).toEqual([]);
    },
  );
});
