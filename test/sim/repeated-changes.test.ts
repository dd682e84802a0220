/**
 * Interrupts schema changes at evenly spaced points, and repeats them through another node. A statement that succeeds
 * must have its effect, also after the first attempt has woken up and the garbage sweeper has run.
 * A `PROPERTY_SCALE` above 1 multiplies the number of points.
 */
import { afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { assert, must } from '../../base/assert.ts';
import { overrideBulkSizes } from '../../src/app/sim/small-bulk.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { SchemaInvalidations } from '../../cluster/gateway/schema-invalidations.ts';
import { GarbageSweeper } from '../../sql/objects/table/indexes/garbage-sweeper.ts';
import { BuildLock } from '../../sql/objects/table/indexes/index-build.ts';
import { QuorateSession } from '../../sql/session/session.ts';
import { Setting, type Client } from './setting.ts';
import { PROPERTY_SCALE } from '../support/property-runs.ts';

const SCALE = Math.max(1, PROPERTY_SCALE);
const ROWS = 'SELECT g, g FROM generate_series(1, 40) g';
const DROP = 'DROP TABLE IF EXISTS t, r CASCADE';
const TABLE = `CREATE TABLE t (id int PRIMARY KEY, u int); INSERT INTO t ${ROWS}`;
const PARTITIONED = `CREATE TABLE t (id int, u int) PARTITION BY RANGE (u);
  CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (0) TO (20); CREATE TABLE t2 PARTITION OF t DEFAULT;
  INSERT INTO t ${ROWS}`;
const CREATE = 'CREATE UNIQUE INDEX IF NOT EXISTS i ON t (u)';
const DUPLICATE = 'INSERT INTO t VALUES (0, 40)';
const VALIDITY = "SELECT indisvalid FROM pg_index WHERE indexrelid = to_regclass('i')";
const UNIQUE_INDEX = { [VALIDITY]: 'SELECT 1 t', [DUPLICATE]: '23505' };

let at: Setting;
let gateway: number;
let first: Client;
let second: Client;

const connect = (id: number): Promise<Client> => at.world.settle(at.connect(id));
const run = (text: string): Promise<string> => at.world.settle(second.run(text));

beforeAll(() => overrideBulkSizes({ indexRowsMin: 10, onlineRowsMin: 10, copyCheckpointMs: 0 }));
beforeAll(async () => {
  at = await Setting.start(5);
  [gateway] = at.others;
  first = await connect(gateway);
  second = await connect(at.others[1]);
  await run('CREATE EXTENSION vector');
});
afterEach(() => expect(at.cluster.fatal).toEqual([]));

/** Each fault returns the function that ends it. */
const FAULTS: Record<'cancel' | 'pause' | 'partition' | 'crash', () => () => MaybePromise<void>> = {
  cancel() {
    first.session.cancel();
    return () => undefined;
  },
  pause() {
    const process = must(at.cluster.at(gateway).process);
    process.pause();
    return () => process.resume();
  },
  partition() {
    at.cluster.net.isolate(at.cluster.at(gateway).id);
    return () => at.cluster.net.heal();
  },
  crash() {
    at.cluster.crash(gateway);
    return async () => {
      await at.world.settle(at.cluster.boot(gateway));
      first = await connect(gateway);
    };
  },
};
const FAULT_NAMES = Object.keys(FAULTS) as (keyof typeof FAULTS)[];
/** The faults take turns, across all tests. */
let faultCount = 0;

interface Change {
  readonly text: string;
  readonly setup?: string;
  readonly cleanup?: string;
  /** The outputs of statements once the change has taken effect. */
  readonly effects: Readonly<Record<string, string>>;
  /** The possible errors of a repetition after the first attempt has taken effect. */
  readonly duplicates?: readonly string[];
}

async function sweep(): Promise<void> {
  const scheduler = { after: () => ({ cancel: () => undefined }) };
  const sweeper = new GarbageSweeper(must(at.cluster.kv(at.leader)), { scheduler });
  await at.world.settle(sweeper.sweep());
  await at.world.settle(sweeper.sweep());
}

/** Sends the statement to the gateway, and runs the simulation until it has ended or `events` have happened. */
async function begin({ text, setup = TABLE, cleanup = DROP }: Change, events: number) {
  await run(cleanup);
  expect(await run(setup)).toMatch(/^[A-Z]{4}/);
  // The gateway may have to catch up after the previous fault.
  await at.all(first, ['SELECT FROM pg_class LIMIT 1']);
  let isOver = false;
  let count = 0;
  const result = first.run(text).finally(() => (isOver = true));
  await at.world.run(5000, () => isOver || ++count > events);
  return { result: result.catch(String), count };
}

async function interruptAndRepeat(change: Change, points: number) {
  const { text, effects, duplicates = [], cleanup = DROP } = change;
  const { count } = await begin(change, Infinity);
  const expectEffects = async (where: string): Promise<void> =>
    expect(await at.all(second, Object.keys(effects)), where).toEqual(Object.values(effects));
  for (let point = 0; point < points * SCALE; point++) {
    const fault = must(FAULT_NAMES[faultCount++ % FAULT_NAMES.length]);
    const events = (count * (point + 0.5)) / (points * SCALE);
    const where = `${fault} after ${events} of ${count} events`;
    const { result } = await begin(change, events);
    const end = FAULTS[fault]();
    try {
      const output = await run(text);
      if (!duplicates.includes(output)) expect(output, where).toMatch(/^[A-Z]{4}/);
      await expectEffects(where);
    } finally {
      await end();
    }
    if (fault !== 'crash') await at.world.settle(result);
    await sweep();
    await expectEffects(where);
  }
  expect(await run('SELECT * FROM quorate_check_catalog()')).toBe('SELECT 0');
  await run(cleanup);
}

describe('a repeated statement has its effect', () => {
  it(CREATE, () => interruptAndRepeat({ text: CREATE, effects: UNIQUE_INDEX }, 12));

  it.each<Change>([
    {
      text: 'CREATE UNIQUE INDEX CONCURRENTLY i ON t (u)',
      effects: UNIQUE_INDEX,
      duplicates: ['42P07'],
    },
    { text: CREATE, setup: PARTITIONED, effects: UNIQUE_INDEX },
    {
      text: 'CREATE INDEX IF NOT EXISTS i ON t USING ivfflat (v)',
      setup: `${TABLE}; ALTER TABLE t ADD v vector(2) DEFAULT '[1,2]'`,
      effects: { [VALIDITY]: 'SELECT 1 t' },
    },
    { text: 'REINDEX INDEX i', setup: `${TABLE}; ${CREATE}`, effects: UNIQUE_INDEX },
    {
      text: 'DROP INDEX CONCURRENTLY IF EXISTS i',
      setup: `${TABLE}; ${CREATE}`,
      effects: { [VALIDITY]: 'SELECT 0' },
    },
    {
      text: 'ALTER TABLE t ADD CONSTRAINT i UNIQUE (u)',
      effects: UNIQUE_INDEX,
      duplicates: ['42P07'],
    },
    {
      text: 'ALTER TABLE t ADD CONSTRAINT i PRIMARY KEY (u)',
      setup: `CREATE TABLE t (id int, u int); INSERT INTO t ${ROWS}`,
      effects: UNIQUE_INDEX,
      // The statement may see the first attempt's index name before it sees the primary key.
      duplicates: ['42P16', '42P07'],
    },
    {
      text: 'ALTER TABLE t ADD IF NOT EXISTS s serial, ALTER u SET NOT NULL, VALIDATE CONSTRAINT c',
      setup: `${TABLE}; ALTER TABLE t ADD CONSTRAINT c FOREIGN KEY (u) REFERENCES t NOT VALID`,
      effects: {
        'SELECT count(DISTINCT s) FROM t': 'SELECT 1 40',
        "SELECT convalidated FROM pg_constraint WHERE conname = 'c'": 'SELECT 1 t',
        'INSERT INTO t VALUES (0, NULL)': '23502',
      },
    },
    {
      text: 'CREATE TABLE IF NOT EXISTS r AS TABLE t',
      effects: { 'SELECT count(*) FROM r': 'SELECT 1 40' },
    },
    {
      text: 'CREATE MATERIALIZED VIEW IF NOT EXISTS m AS TABLE t',
      effects: { 'SELECT count(*) FROM m': 'SELECT 1 40' },
    },
  ])('$text', (change) => interruptAndRepeat(change, 2));
});

it('a canceled CREATE INDEX leaves no unfinished index', async () => {
  const change = { text: CREATE, effects: {} };
  const { count } = await begin(change, Infinity);
  for (let events = 0; events < count; events += count / (10 * SCALE)) {
    const { result } = await begin(change, events);
    first.session.cancel();
    expect([
      ['57014', 'SELECT 0'],
      ['CREATE INDEX', 'SELECT 1 t'],
    ]).toContainEqual([await at.world.settle(result), await run(VALIDITY)]);
  }
});

/** Returns once the gateway has committed the unfinished index. */
async function startBuild(setup = TABLE, text = CREATE): Promise<{ result: Promise<string> }> {
  const { session } = first;
  assert(session instanceof QuorateSession, 'a session of another kind');
  const { result } = await begin({ text, setup, effects: {} }, 0);
  expect(await at.world.run(1000, () => session.activity().indexBuild !== undefined)).toBe(true);
  return { result };
}

describe('while an index is being built', () => {
  it('identical statements wait for it, and build nothing', async () => {
    await run(DROP);
    await run(TABLE);
    const clients = [first, second, await connect(at.leader)];
    const outputs = await at.world.settle(Promise.all(clients.map((each) => each.run(CREATE))));
    expect(outputs).toEqual(clients.map(() => 'CREATE INDEX'));
    expect(await run(VALIDITY)).toBe('SELECT 1 t');
  });

  it('pg_indexes omits it, and a timeout or a cancellation ends the wait for it', async () => {
    const { result } = await startBuild();
    // The builder must wait for this writer before it publishes the index, which takes up to 10 seconds.
    const writer = await connect(at.leader);
    const resume = FAULTS.pause();
    await at.all(writer, ['BEGIN', 'LOCK t IN ROW EXCLUSIVE MODE']);
    await resume();
    expect(await run("SELECT count(*) FROM pg_indexes WHERE indexname = 'i'")).toBe('SELECT 1 0');
    expect(await at.all(second, ["SET lock_timeout = '50ms'", CREATE, 'RESET ALL'])).toContain(
      '55P03',
    );
    expect(await at.all(second, ['SET statement_timeout = 50', CREATE, 'RESET ALL'])).toContain(
      '57014',
    );
    const canceled = second.run(CREATE);
    await at.world.run(50);
    second.session.cancel();
    expect(await at.world.settle(canceled)).toBe('57014');
    const waiting = second.run('CREATE INDEX i ON t (id)');
    await at.world.run(50);
    await at.all(writer, ['COMMIT']);
    expect(await at.world.settle(Promise.all([result, waiting]))).toEqual([
      'CREATE INDEX',
      '42P07',
    ]);
  });
});

it('the wait for a build gives up after 10 seconds only in a transaction block', async () => {
  let proceed: (() => void) | undefined;
  // oxlint-disable-next-line typescript/unbound-method
  const { renew } = BuildLock.prototype;
  const { result } = await startBuild();
  vi.spyOn(BuildLock.prototype, 'renew').mockImplementationOnce(async function (this: BuildLock) {
    await renew.call(this);
    await new Promise<void>((resolve) => (proceed = resolve));
  });
  // After this delay, the builder renews its lock at its next step.
  const end = FAULTS.pause();
  await at.world.run(300);
  await end();
  const waiting = second.run(CREATE);
  const inBlock = await connect(at.leader);
  expect(await at.all(inBlock, [`BEGIN; ${CREATE}`, 'ROLLBACK'])).toEqual(['55P03', 'ROLLBACK']);
  await at.world.run(1000);
  must(proceed)();
  expect(await at.world.settle(Promise.all([result, waiting]))).toEqual([
    'CREATE INDEX',
    'CREATE INDEX',
  ]);
});

it('a builder whose first commit fails leaves the build that has taken its index id alone', async () => {
  let proceed: (() => void) | undefined;
  vi.spyOn(BuildLock.prototype, 'renew').mockImplementationOnce(
    () => new Promise<void>((resolve) => (proceed = resolve)),
  );
  const { result } = await begin({ text: CREATE, effects: {} }, 0);
  await at.world.run(1000, () => proceed !== undefined);
  const resume = FAULTS.pause();
  const successor = await connect(at.leader);
  // The successor stops after its first commit.
  let finish: (() => void) | undefined;
  vi.spyOn(SchemaInvalidations.prototype, 'broadcast').mockImplementationOnce(
    () => new Promise<void>((resolve) => (finish = resolve)),
  );
  const creating = successor.run('CREATE INDEX other ON t (id, u)');
  await at.world.run(20_000, () => finish !== undefined);
  await resume();
  must(proceed)();
  await at.world.settle(result);
  must(finish)();
  expect(await at.world.settle(creating)).toBe('CREATE INDEX');
  vi.restoreAllMocks();
});

describe('an abandoned index', () => {
  it.each([
    ['REINDEX INDEX i', 'REINDEX'],
    ['REINDEX TABLE t', 'REINDEX'],
    [`BEGIN; ${CREATE}; COMMIT`, 'BEGIN; CREATE INDEX; COMMIT'],
  ])('becomes valid with %s', async (text, output) => {
    await startBuild();
    const end = FAULTS.crash();
    expect(await run(text)).toBe(output);
    await end();
    await sweep();
    expect(await at.all(second, [VALIDITY, DUPLICATE])).toEqual(['SELECT 1 t', '23505']);
  });

  it('supports no constraint, and only its owner can replace it', async () => {
    await startBuild(
      `CREATE TABLE r (id int, u int NOT NULL) PARTITION BY RANGE (u); CREATE TABLE t PARTITION OF r DEFAULT;
       INSERT INTO t ${ROWS}; CREATE UNIQUE INDEX whole ON ONLY r (u); CREATE ROLE stranger;
       CREATE TABLE own (u int); ALTER TABLE own OWNER TO stranger; GRANT CREATE ON SCHEMA public TO stranger`,
    );
    const end = FAULTS.crash();
    const refusals = {
      [`${DUPLICATE} ON CONFLICT (u) DO NOTHING`]: '42P10',
      'ALTER TABLE own ADD FOREIGN KEY (u) REFERENCES t (u)': '42830',
      'ALTER TABLE t REPLICA IDENTITY USING INDEX i': '0A000',
      'ALTER TABLE t ADD UNIQUE USING INDEX i': '55000',
      'ALTER INDEX whole ATTACH PARTITION i': '55000',
      'SET LOCAL ROLE stranger; CREATE INDEX IF NOT EXISTS i ON own (u)': '42501',
    };
    expect(await at.all(second, Object.keys(refusals))).toEqual(Object.values(refusals));
    await end();
  });

  it('does not count as built by its first statement if another definition has replaced it', async () => {
    const { result } = await startBuild();
    const end = FAULTS.pause();
    expect(await run('CREATE INDEX i ON t (id)')).toBe('CREATE INDEX');
    await end();
    expect(await at.world.settle(result)).toBe('55000');
    expect(await run(VALIDITY)).toBe('SELECT 1 t');
  });
});

describe('a repetition reaches the other nodes if the first attempt has committed without telling them', () => {
  const AS_ROLE = 'SET LOCAL ROLE x;';
  it.each([
    ['ALTER TABLE t ADD IF NOT EXISTS s int', TABLE, 'SELECT count(s) FROM t', 'SELECT 1 0'],
    ['DROP TABLE IF EXISTS t', TABLE, 'SELECT FROM t', '42P01'],
    ['DROP VIEW IF EXISTS v', `${TABLE}; CREATE VIEW v AS SELECT 1 FROM t`, 'TABLE v', '42P01'],
    ['DROP SEQUENCE IF EXISTS s', 'CREATE SEQUENCE s', "SELECT nextval('s')", '42P01'],
    [
      'DROP FUNCTION IF EXISTS f',
      'CREATE FUNCTION f() RETURNS int RETURN 1',
      'SELECT f()',
      '42883',
    ],
    [
      "ALTER TYPE e ADD VALUE IF NOT EXISTS 'b'",
      "CREATE TYPE e AS ENUM ('a')",
      "SELECT 'b'::e",
      'SELECT 1 b',
    ],
    ['DROP ROLE IF EXISTS x', 'CREATE ROLE x', `${AS_ROLE} SELECT`, '22023'],
    [
      'REVOKE ALL ON t FROM x',
      `CREATE ROLE x; ${TABLE}; GRANT SELECT ON t TO x`,
      `${AS_ROLE} TABLE t`,
      '42501',
    ],
    [
      'REVOKE pg_read_all_data FROM x',
      `CREATE ROLE x IN ROLE pg_read_all_data; ${TABLE}`,
      `${AS_ROLE} TABLE t`,
      '42501',
    ],
    [
      'REVOKE ALL ON SCHEMA n FROM x',
      `CREATE ROLE x; CREATE SCHEMA n CREATE TABLE t (); GRANT USAGE ON SCHEMA n TO x; GRANT SELECT ON n.t TO x`,
      `${AS_ROLE} TABLE n.t`,
      '42501',
    ],
    [
      'DROP DATABASE IF EXISTS d',
      'CREATE DATABASE d',
      "SELECT FROM pg_database WHERE datname = 'd'",
      'SELECT 0',
    ],
  ])('%s', async (text, setup, check, output) => {
    const third = await connect(at.leader);
    await run(`${DROP}; DROP SCHEMA IF EXISTS n CASCADE; DROP ROLE IF EXISTS x`);
    await run(setup);
    expect(await at.all(third, [check])).not.toEqual([output]);
    vi.spyOn(SchemaInvalidations.prototype, 'broadcast').mockResolvedValueOnce();
    await at.all(first, [text]);
    vi.restoreAllMocks();
    expect(await run(text)).toMatch(/^[A-Z]{4}/);
    expect(await at.all(third, [check])).toEqual([output]);
  });

  it('a new column is found even if the search path has not been cached', async () => {
    await run(DROP);
    await run(TABLE);
    vi.spyOn(SchemaInvalidations.prototype, 'broadcast').mockResolvedValueOnce();
    await at.all(first, ['ALTER TABLE t ADD s int']);
    vi.restoreAllMocks();
    expect(await run('SELECT count(s) FROM t')).toBe('SELECT 1 0');
  });

  it('DROP DATABASE IF EXISTS finds a database that is new', async () => {
    vi.spyOn(SchemaInvalidations.prototype, 'broadcast').mockResolvedValueOnce();
    await at.all(first, ['CREATE DATABASE unknown']);
    vi.restoreAllMocks();
    expect(await run('DROP DATABASE IF EXISTS unknown')).toBe('DROP DATABASE');
    expect(await run('CREATE DATABASE unknown')).toBe('CREATE DATABASE');
  });
});
