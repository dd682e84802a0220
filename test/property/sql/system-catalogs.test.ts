/**
 * Runs random schema changes, and compares the incrementally maintained system catalogs with those that a freshly
 * started node builds. A change that fails is skipped. Random catalog queries must also return the same rows on a node
 * that does not optimize them and that always builds the whole of `pg_attribute`.
 */
import { expect, it, vi } from 'vitest';
import { SqlError } from '../../../sql/errors/sql-error.ts';
import * as optimizer from '../../../sql/optimize/optimizer.ts';
import { SystemCatalog } from '../../../sql/pg-catalog/system-catalog.ts';
import type { Session } from '../../../sql/session/session-api.ts';
import { must } from '../../../base/assert.ts';
import { seededRandom } from '../../../src/app/sim/world.ts';
import { harnessOver, linesOf, makeHarness } from '../../support/sql-harness.ts';
import { DUPLICATE_KEYS, randomCatalogQuery } from './catalog-queries.ts';
import { NodeMemory } from '../../../sql/exec/node-memory.ts';
import { scaledRuns, scaledSeeds } from '../../support/property-runs.ts';

/** Every second round is a transaction block. */
const ROUNDS = 2 * scaledRuns(2);
const CHANGES_PER_ROUND = 50;
const QUERIES_PER_ROUND = 20;

/** Each `$x` stands for a random choice from `NAMES`. */
const NAMES: Readonly<Record<string, readonly string[]>> = {
  t: ['a', 'b', 'c', '_a', 'd'],
  c: ['x', 'y', 'z'],
  v: ['v', 'w'],
  e: ['e', 'f', '_b'],
  r: ['r', 'q'],
  s: ['s', 'u'],
};

const CHANGES = [
  'CREATE TABLE $t (x int, y int UNIQUE, id serial PRIMARY KEY, z int DEFAULT 1)',
  'CREATE TABLE $t (z int, x int REFERENCES $t, id int GENERATED ALWAYS AS IDENTITY UNIQUE)',
  'CREATE TABLE $t (y int CHECK (y > 0)) INHERITS ($t)',
  'DROP TABLE $t CASCADE',
  'ALTER TABLE $t RENAME TO $t',
  'ALTER TABLE $t RENAME $c TO $c',
  'ALTER TABLE $t ADD $c int',
  'ALTER TABLE $t ADD $c $e',
  'ALTER TABLE $t DROP $c CASCADE',
  'ALTER TABLE $t DROP $c',
  'ALTER TABLE $t ADD FOREIGN KEY ($c) REFERENCES $t',
  'ALTER TABLE $t ADD FOREIGN KEY ($c) REFERENCES $t (y)',
  'ALTER TABLE $t SET SCHEMA $s',
  "ALTER TABLE $t ALTER $c SET DEFAULT nextval('numbers')",
  'ALTER TABLE $t OWNER TO $r',
  'CREATE INDEX ON $t ($c)',
  'CREATE VIEW $v AS SELECT id, $c FROM $t',
  'DROP VIEW $v',
  "CREATE TYPE $e AS ENUM ('one')",
  'CREATE DOMAIN $e AS int CHECK (VALUE > 0)',
  'CREATE TYPE $e AS (n int)',
  'ALTER TYPE $e RENAME TO $e',
  "ALTER TYPE $e ADD VALUE 'two'",
  'DROP TYPE $e CASCADE',
  'CREATE FUNCTION $v(p $e DEFAULT NULL) RETURNS int RETURN 1',
  'CREATE FUNCTION $v() RETURNS int RETURN (SELECT max(id) FROM $t)',
  'CREATE CONSTRAINT TRIGGER g AFTER UPDATE OF $c ON $t FOR EACH ROW EXECUTE FUNCTION fired()',
  'CREATE POLICY p ON $t USING (EXISTS (SELECT id FROM $t))',
  "COMMENT ON TABLE $t IS '$c'",
  "COMMENT ON COLUMN $t.$c IS '$c'",
  "COMMENT ON SCHEMA $s IS '$c'",
  'CREATE ROLE $r',
  'ALTER ROLE $r RENAME TO $r',
  'GRANT SELECT ON $t TO $r',
  'GRANT USAGE ON TYPE $e TO $r',
  'CREATE SCHEMA $s',
  'ALTER SCHEMA $s RENAME TO $s',
  'ANALYZE $t',
];

const SETUP = `SET search_path = public, s, u; CREATE SEQUENCE numbers;
  CREATE FUNCTION fired() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'`;

/** The queries omit built-in objects. Some also read through an index, or use the snapshot's lookups. */
const QUERIES = [
  `SELECT *, oid::regclass, to_regclass(relname)::oid, obj_description(oid) FROM pg_class WHERE oid > 16383`,
  `SELECT oid FROM pg_class WHERE relname < 'h'`,
  `SELECT *, col_description(attrelid, attnum) FROM pg_attribute WHERE attrelid > 16383`,
  `SELECT *, pg_get_constraintdef(oid) FROM pg_constraint`,
  `SELECT *, oid::regtype FROM pg_type WHERE oid > 16383`,
  `SELECT *, pg_get_triggerdef(oid) FROM pg_trigger`,
  `SELECT * FROM pg_proc WHERE oid > 16383`,
  ...'attrdef depend description enum index inherits namespace policy rewrite sequence shdepend'
    .split(' ')
    .map((name) => `SELECT * FROM pg_${name}`),
];

async function catalogsOf(session: Session): Promise<string[][]> {
  const all: string[][] = [];
  for (const query of QUERIES) all.push(await linesOf(session, query));
  return all;
}

async function succeeds(session: Session, sql: string): Promise<boolean> {
  try {
    await linesOf(session, sql);
    return true;
  } catch (error) {
    if (!(error instanceof SqlError) || error.sqlState === 'XX000') throw error;
    return false;
  }
}

async function sortedAnswers(session: Session, queries: readonly string[]): Promise<object> {
  const answers: Record<string, string[]> = {};
  for (const query of queries) answers[query] = (await linesOf(session, query)).sort();
  return answers;
}

async function withoutShortcuts<T>(work: () => Promise<T>): Promise<T> {
  const asWritten = vi.spyOn(optimizer, 'optimize').mockImplementation(function* (rel) {
    yield 0;
    return rel;
  });
  const rows = Reflect.get(SystemCatalog.prototype, 'rows');
  const wholeTables = vi.spyOn(SystemCatalog.prototype, 'rows');
  wholeTables.mockImplementation(function (this: SystemCatalog, tableId) {
    return rows.call(this, tableId);
  });
  try {
    const result = await work();
    expect(asWritten).toHaveBeenCalled();
    return result;
  } finally {
    asWritten.mockRestore();
    wholeTables.mockRestore();
  }
}

it.each(scaledSeeds(2))('equals a rebuild after random schema changes (seed %i)', async (seed) => {
  const random = seededRandom(seed);
  const pick = <T>(from: readonly T[]): T => must(from[random.int(0, from.length - 1)]);
  const node = makeHarness();
  const { kv, time } = node;
  const database = seed % 2 === 0 ? 'postgres' : 'quorate';
  const open = async (at = node): Promise<Session> => {
    const session = await at.open(new Map(), database);
    await linesOf(session, 'SET search_path = public, s, u');
    return session;
  };
  const [writer, reader, late, temporary] = [
    await open(),
    await open(),
    await open(),
    await open(),
  ];
  const remote = await open(harnessOver(kv, time));
  // This node computes `pg_attribute` as it is read, and evicts each system table when it builds the next.
  const memory = new NodeMemory();
  Object.defineProperty(memory.caches.catalogs, 'bytesMax', { value: 1 });
  const small = await open(harnessOver(kv, time, memory));
  // This session has its own node, so that it shares no plan with the others.
  const reference = await open(harnessOver(kv, time));
  await linesOf(writer, SETUP);
  for (const session of [temporary, reference])
    await linesOf(session, 'CREATE TEMPORARY TABLE a (n serial PRIMARY KEY)');
  let rebuilt = await catalogsOf(reader);

  for (let round = 0; round < ROUNDS; round++) {
    await linesOf(late, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 'pg_class'::regclass");
    const isBlock = round % 2 === 1;
    if (isBlock) await linesOf(writer, 'BEGIN');
    for (let done = 0; done < CHANGES_PER_ROUND;) {
      const change = pick(CHANGES).replaceAll(/\$(\w)/g, (_, kind: string) =>
        pick(must(NAMES[kind])),
      );
      if (isBlock) await linesOf(writer, 'SAVEPOINT one');
      const isDone = await succeeds(writer, change);
      if (isDone) {
        done++;
        if (isBlock) await linesOf(writer, pick(QUERIES));
        await linesOf(pick([reader, remote, temporary]), pick(QUERIES));
      }
      if (isBlock && (!isDone || random.next() < 0.2)) await linesOf(writer, 'ROLLBACK TO one');
    }
    const uncommitted = await catalogsOf(writer);
    if (isBlock) {
      expect(await catalogsOf(reader)).toEqual(rebuilt);
      await linesOf(writer, 'COMMIT');
    }
    expect(await catalogsOf(late)).toEqual(rebuilt);
    await linesOf(late, 'COMMIT');
    rebuilt = await catalogsOf(await open(harnessOver(kv, time)));
    expect(uncommitted).toEqual(rebuilt);
    expect(await catalogsOf(reader)).toEqual(rebuilt);
    expect(await catalogsOf(remote)).toEqual(rebuilt);
    if (round === ROUNDS - 1) expect(await catalogsOf(small)).toEqual(rebuilt);

    const queries = Array.from({ length: QUERIES_PER_ROUND }, () => randomCatalogQuery(pick));
    const expected = await withoutShortcuts(() => sortedAnswers(reference, queries));
    expect(await sortedAnswers(temporary, queries)).toEqual(expected);
  }
  for (const rest of [
    "WHERE attrelid = 1259 AND attname > 'reln' ORDER BY attname",
    'WHERE attrelid IN (1, 1259, 2662, 4000000000) AND attnum = 1 ORDER BY 1',
    'WHERE attrelid BETWEEN 1248 AND 1260 ORDER BY 1, 2',
    'ORDER BY 1 DESC, 2 DESC LIMIT 20',
  ]) {
    const query = `SELECT attrelid, attnum, attname, atttypid FROM pg_attribute ${rest}`;
    expect(await linesOf(small, query)).toEqual(await linesOf(reader, query));
  }
  expect(await withoutShortcuts(() => linesOf(reference, DUPLICATE_KEYS))).toEqual([]);
});
