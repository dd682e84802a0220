import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Session } from '../../../sql/session/session-api.ts';
import { SqlError } from '../../../sql/errors/sql-error.ts';
import { Planner } from '../../../sql/plan/planner.ts';
import type { Plan, PlanRequest } from '../../../sql/plan/statement-planner.ts';
import type { Work } from '../../../base/work.ts';
import { CollectingSink } from '../../../src/app/sim/collecting-sink.ts';
import { makeHarness } from '../../support/sql-harness.ts';

/**
 * Tests the fast path for single-row statements. A session whose plans have no fast path must return the same results
 * and errors.
 */
class OperatorPlanner extends Planner {
  override *plan(request: PlanRequest): Work<Plan> {
    const plan = yield* super.plan(request);
    return { ...plan, pointRead: undefined, rowWrite: undefined };
  }
}

const SCHEMA =
  'CREATE TABLE t (id int PRIMARY KEY, a int NOT NULL, b text, CHECK (a < 90));' +
  'CREATE TABLE u (id int PRIMARY KEY, a int, b text);' +
  'CREATE INDEX u_a ON u (a); CREATE UNIQUE INDEX u_b ON u (b);' +
  'CREATE TABLE w (a int, b text);' +
  `CREATE TABLE s (id serial PRIMARY KEY, a int REFERENCES t, b text UNIQUE,
     c int REFERENCES u DEFERRABLE INITIALLY DEFERRED, d int, UNIQUE (a, c),
     e int, p int REFERENCES s, FOREIGN KEY (d, e) REFERENCES s (a, c) MATCH FULL DEFERRABLE);` +
  `CREATE TABLE f (id int PRIMARY KEY, a int CHECK (a < 95), b text, c int REFERENCES t,
     g int GENERATED ALWAYS AS (a + 1) STORED, i int UNIQUE);
   INSERT INTO f (id, a) SELECT g, g FROM generate_series(1, 3) g;
   CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
     CASE NEW.a % 12
       WHEN 1 THEN RETURN NULL;
       WHEN 2 THEN RAISE NOTICE 'two';
       WHEN 3 THEN INSERT INTO w VALUES (NEW.a);
       WHEN 4 THEN NEW.i := NEW.a;
       WHEN 5 THEN NEW.c := NEW.a;
       WHEN 6 THEN NEW.a := NEW.a / 0;
       ELSE NEW.b := concat(TG_OP, OLD.g, NEW.g, OLD.b); NEW.a := NEW.a + 1;
     END CASE;
     RETURN NEW;
   END $$;
   CREATE TRIGGER f BEFORE UPDATE ON f FOR EACH ROW WHEN (NEW.a <> OLD.a) EXECUTE FUNCTION f();
   CREATE TRIGGER g AFTER UPDATE OF b ON f FOR EACH ROW EXECUTE FUNCTION f()`;

const value = fc.oneof(
  fc.integer({ min: -3, max: 99 }).map(String),
  fc.constantFrom('NULL', '2147483648', "'x'", '1.5', '1/0', '$'),
);
const id = fc.oneof(fc.integer({ min: 1, max: 5 }).map(String), fc.constantFrom('NULL', '99999'));
const text = fc.constantFrom("'p'", "'q'", 'NULL', "'it''s'");
const table = fc.constantFrom('t', 'u', 'f');
const reference = fc.constantFrom('1', '2', '3', 'NULL', 'NULL', 'NULL', 'NULL', 'NULL');

const plain = fc.oneof(
  fc.tuple(table, id).map(([t, i]) => `SELECT a, b FROM ${t} WHERE id = ${i}`),
  fc.tuple(table, id).map(([t, i]) => `SELECT b, id + a AS s FROM ${t} WHERE id = ${i} AND a > 3`),
  fc.tuple(table, id).map(([t, i]) => `SELECT a FROM ${t} WHERE id = ${i} FOR UPDATE`),
  fc.tuple(table, value, id).map(([t, v, i]) => `UPDATE ${t} SET a = a + ${v} WHERE id = ${i}`),
  fc.tuple(value, id).map(([v, i]) => `UPDATE f SET a = ${v} WHERE id = ${i}`),
  fc.tuple(table, text, id).map(([t, s, i]) => `UPDATE ${t} SET b = ${s} WHERE id = ${i}`),
  fc.tuple(table, id, id).map(([t, i, j]) => `UPDATE ${t} SET id = ${i} WHERE id = ${j}`),
  fc.tuple(table, id).map(([t, i]) => `DELETE FROM ${t} WHERE id = ${i}`),
  fc.tuple(table, id, value, text).map(([t, ...v]) => `INSERT INTO ${t} VALUES (${v.join(', ')})`),
  fc
    .tuple(fc.constantFrom('DEFAULT', "nextval('s_id_seq')", '2'), reference, text, reference)
    .map((v) => `INSERT INTO s VALUES (${v.join(', ')})`),
  fc
    .tuple(reference, reference, reference)
    .map((v) => `INSERT INTO s (d, e, p) VALUES (${v.join(', ')})`),
  fc.constantFrom(
    'INSERT INTO t VALUES (1, 1), (2, 2)',
    'SET CONSTRAINTS ALL DEFERRED',
    'SET CONSTRAINTS ALL IMMEDIATE',
    'SET session_replication_role = replica',
    "SELECT currval('s_id_seq'), count(*) FROM s",
  ),
  fc.tuple(value, text).map((v) => `INSERT INTO w VALUES (${v.join(', ')})`),
  fc
    .tuple(table, id, value)
    .map(([t, i, v]) => `INSERT INTO ${t} VALUES (${i}, ${v}) ON CONFLICT (id) DO NOTHING`),
  fc
    .tuple(table, id, value)
    .map(
      ([t, i, v]) =>
        `INSERT INTO ${t} VALUES (${i}, ${v}) ON CONFLICT (id) DO UPDATE SET a = ${t}.a + excluded.a WHERE ${t}.a < 50`,
    ),
  fc.constantFrom('BEGIN', 'COMMIT', 'ROLLBACK', 'SAVEPOINT s', 'ROLLBACK TO s'),
  fc.constantFrom(
    'SELECT * FROM t ORDER BY id',
    'SELECT * FROM u ORDER BY b',
    'SELECT * FROM w ORDER BY a',
    'SELECT * FROM f WHERE i > 0 ORDER BY i',
  ),
);

const returning = fc.constantFrom('', '', ' RETURNING *', ' RETURNING b, 10 / (a - 3)');
const limit = fc.constantFrom('', '', ' LIMIT 1', ' LIMIT 0', ' LIMIT -1', ' LIMIT 2 OFFSET 1');
const statement = fc.tuple(plain, returning, limit).map(([sql, afterChange, afterQuery]) => {
  if (/^(INSERT|UPDATE|DELETE)/.test(sql)) return sql + afterChange;
  return sql.startsWith('SELECT') ? sql + afterQuery : sql;
});

async function answer(session: Session, sql: string): Promise<unknown> {
  const sink = new CollectingSink(() => session.format());
  try {
    await session.simpleQuery(sql, sink);
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    const { sqlState, message, detail, hint, position } = error;
    return { sqlState, message, detail, hint, position, status: session.status };
  }
  const results = sink.results.map(({ columns, rows, tag }) => ({
    columns: columns?.map(({ name, type }) => [name, type.name]),
    rows,
    tag,
  }));
  return { results, notices: sink.notices, status: session.status };
}

async function prepared(session: Session, sql: string): Promise<unknown> {
  const sink = new CollectingSink(() => session.format());
  try {
    await session.parse('', sql, []);
    await session.bind('', '', []);
    await session.describePortal('');
    await session.execute('', 0, true, sink);
    await session.sync();
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    session.fail();
    await session.sync();
    return { sqlState: error.sqlState, message: error.message, status: session.status };
  }
  return { rows: sink.results.map(({ rows, tag }) => [rows, tag]), status: session.status };
}

describe('a statement on one row', () => {
  for (const isAsync of [false, true]) {
    it(`gives the same result on the fast path as on the general path (async: ${isAsync})`, async () => {
      const script = fc.array(fc.tuple(statement, fc.boolean()), { minLength: 1, maxLength: 40 });
      await fc.assert(
        fc.asyncProperty(script, async (steps) => {
          const sessions = await Promise.all(
            [new Planner(), new OperatorPlanner()].map(async (planner) => {
              const session = await makeHarness({ isAsync }, planner).open();
              await answer(session, SCHEMA);
              return session;
            }),
          );
          for (const [sql, isPrepared] of [...steps, ...steps]) {
            const [fast, general] = await Promise.all(
              sessions.map((session) => (isPrepared ? prepared : answer)(session, sql)),
            );
            expect(fast, sql).toEqual(general);
          }
          for (const session of sessions) session.close();
        }),
        { numRuns: 60 },
      );
    });
  }
});
