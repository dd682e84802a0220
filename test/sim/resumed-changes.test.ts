/** Tests online schema changes that lose their gateway, and are sent again through another node. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import { overrideBulkSizes } from '../../src/app/sim/small-bulk.ts';
import type { Probe } from '../../base/sim-hooks/probe.ts';
import type { Steps } from '../../base/steps.ts';
import type { Checkpoint } from '../../sql/exec/online/copy-ports.ts';
import { loadsIn } from '../../sql/objects/table/indexes/load-records.ts';
import { CopySteps } from '../../sql/objects/table/online/copy-steps.ts';
import { FirstPass } from '../../sql/objects/table/online/first-pass.ts';
import { withProbes } from '../../src/app/sim/probes.ts';
import { Setting, type Client } from './setting.ts';

const ROWS = 300;
const TABLE = `CREATE TABLE t (id int PRIMARY KEY, n int, u int UNIQUE);
  INSERT INTO t SELECT g, g, g FROM generate_series(1, ${ROWS}) g`;
const INCREMENT = 'ALTER TABLE t ALTER n TYPE bigint USING n + 1';
const INCREMENTS = 'SELECT n - id, count(*) FROM t GROUP BY 1';
const SWAP = `UPDATE t SET u = -u; UPDATE t SET u = ${ROWS + 1} + u`;
const { signal } = new AbortController();
// oxlint-disable-next-line typescript/unbound-method
const { step } = CopySteps.prototype;

type When = (checkpoint: Checkpoint) => boolean;
const amidRows: When = ({ fill }) => (fill?.place.rowCount ?? 0) > ROWS / 2;
const afterRows: When = ({ fill }) => fill?.place.stage === 1;
const afterIndex: When = ({ fill }) => fill?.place.stage === 2;
const afterFill: When = ({ fill }) => fill === undefined;

let at: Setting;
let gateway: number;
let first: Client;
let second: Client;

beforeEach(() =>
  overrideBulkSizes({
    onlineRowsMin: 50,
    sortedRows: 40,
    pageRows: 30,
    copyCheckpointMs: 0,
    // The copies are stored as extents, like large ones.
    partBytes: 2000,
    extentBytesMin: 100,
    blockBytes: 200,
  }),
);
beforeEach(async () => {
  at = await Setting.start(3, { historyMs: 5000, retentionMs: 20_000 });
  [gateway] = at.others;
  first = await at.world.settle(at.connect(gateway));
  second = await at.world.settle(at.connect(at.others[1]));
  await run(TABLE);
});
afterEach(() => {
  vi.restoreAllMocks();
  expect(at.cluster.fatal).toEqual([]);
});

const run = (text: string): Promise<string> => at.world.settle(second.run(text));

/**
 * Stops the statement before it records a checkpoint, when the batches up to there are committed. `writes` runs after its
 * snapshot. Returns a function that lets it finish.
 */
async function stopBefore(
  text: string,
  when: When,
  writes?: string,
): Promise<() => Promise<string>> {
  let proceed: (() => void) | undefined;
  let writing: Promise<string> | undefined;
  const spy = vi.spyOn(CopySteps.prototype, 'step').mockImplementation(function* (
    this: CopySteps,
    checkpoint,
    work,
  ) {
    if (writes !== undefined) yield (writing ??= second.run(writes));
    if (checkpoint !== undefined && when(checkpoint))
      yield new Promise<void>((resolve) => (proceed = resolve));
    return yield* step.call(this, checkpoint, work);
  });
  const result = first.run(text).catch(String);
  await at.world.run(5000, () => proceed !== undefined);
  spy.mockRestore();
  expect(proceed).toBeDefined();
  return () => {
    must(proceed)();
    return at.world.settle(result);
  };
}

async function crashBefore(text: string, when: When, writes?: string): Promise<void> {
  await stopBefore(text, when, writes);
  at.cluster.crash(gateway);
}

/** `written` counts the rows and index entries of the first pass. */
async function resend(
  text: string,
): Promise<{ output: string; isResumed: boolean; written: number }> {
  const probes = new Set<Probe>();
  const spy = vi.spyOn(FirstPass.prototype, 'write');
  const output = await withProbes(probes, () => run(text));
  const written = spy.mock.calls.reduce((sum, [rows]) => sum + rows.count, 0);
  const isResumed =
    probes.has('online: the copy was resumed') && !probes.has('online: the copy started over');
  return { output, isResumed, written };
}

async function expectNoLeftovers(): Promise<void> {
  const kv = must(at.cluster.kv(at.leader));
  expect(await at.world.settle(loadsIn(kv, signal))).toEqual([]);
  expect(await at.world.settle(kv.protections.list(signal))).toEqual([]);
}

/** Matches the third step of a pass. */
function amid(pass: 'remove' | 'add'): When {
  let count = 0;
  return ({ round }) => round?.pass === pass && ++count % 3 === 0;
}

it('names the session whose running change the same statement waits for', async () => {
  const pidOf = async (client: Client): Promise<string> =>
    (await at.world.settle(client.run('SELECT pg_backend_pid()'))).replace('SELECT 1 ', '');
  const [firstPid, secondPid] = [await pidOf(first), await pidOf(second)];
  const observer = await at.world.settle(at.connect(at.leader));
  await stopBefore(INCREMENT, amidRows);
  void second.run(INCREMENT);
  await at.world.run(500);
  const blockers = await at.world.settle(observer.run(`SELECT pg_blocking_pids(${secondPid})`));
  expect(blockers).toBe(`SELECT 1 {${firstPid}}`);
});

describe('the same statement continues', () => {
  describe.each([
    ['the same keys', ''],
    ['volatile keys', ', ALTER id TYPE float8 USING id + random() / 2'],
  ])('a rewrite with %s', (_, keys) => {
    it.each([
      ['amid the rows', amidRows, 3.2 * ROWS],
      ['amid the indexes', afterIndex, 2 * ROWS],
      ['after the first pass', afterFill, 0],
      ['while it removes changed rows', amid('remove'), 0],
      ['while it adds changed rows', amid('add'), 0],
    ])('%s', async (_name, when, writtenMax) => {
      const alter = `${INCREMENT}, ALTER u TYPE bigint, ADD s serial UNIQUE${keys}`;
      await crashBefore(alter, when, `${SWAP}; INSERT INTO t VALUES (0, 0, ${ROWS + 1})`);
      await run('DELETE FROM t WHERE id IN (1, 170)');
      const { written, ...result } = await resend(alter);
      expect(result).toEqual({ output: 'ALTER TABLE', isResumed: true });
      expect(written).toBeLessThanOrEqual(writtenMax);
      for (const where of ['true', 'u BETWEEN 0 AND 9999', 's BETWEEN 0 AND 9999']) {
        const text = `SELECT n - floor(id), u + floor(id), count(*), count(DISTINCT s) FROM t WHERE ${where} GROUP BY 1, 2`;
        expect(await run(text)).toBe(`SELECT 1 1 ${ROWS + 1} ${ROWS - 1} ${ROWS - 1}`);
      }
      expect(await run("SELECT nextval('t_s_seq') > max(s) FROM t")).toBe('SELECT 1 t');
      await expectNoLeftovers();
    });
  });

  it('after its last checkpoint, even when the usual history has expired', async () => {
    await crashBefore(INCREMENT, amidRows);
    await run(SWAP);
    await at.world.run(90_000);
    expect(await resend(INCREMENT)).toMatchObject({ isResumed: true, written: ROWS / 2 });
    expect(await run(INCREMENTS)).toBe(`SELECT 1 1 ${ROWS}`);
  });

  it('without converting rows again that already have index entries', async () => {
    const alter = 'ALTER TABLE t ADD s serial UNIQUE';
    await crashBefore(alter, (checkpoint) => {
      // The end of the test removes this override with the others.
      overrideBulkSizes({ copyCheckpointMs: Infinity });
      return afterFill(checkpoint);
    });
    expect(await resend(alter)).toMatchObject({ isResumed: true, written: ROWS });
    expect(await run('SELECT count(s) FROM t WHERE s BETWEEN 0 AND 9999')).toBe(`SELECT 1 ${ROWS}`);
  });

  it('an index after its finished partitions', async () => {
    await run(`CREATE TABLE p (id int, n int) PARTITION BY RANGE (id);
      CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (1) TO (201); CREATE TABLE p2 PARTITION OF p DEFAULT;
      INSERT INTO p SELECT id, n FROM t`);
    const create = 'CREATE INDEX ON p (n)';
    await crashBefore(create, ({ fill }) => fill?.copyNumber === 1);
    expect(await resend(create)).toEqual({ output: 'CREATE INDEX', isResumed: true, written: 100 });
    expect(await run('SELECT count(*) FROM p WHERE n BETWEEN 199 AND 202')).toBe('SELECT 1 4');
  });

  it('the copy of a database', async () => {
    const inDatabase = async (name: string, text: string): Promise<string> => {
      const visitor = await at.world.settle(at.connect(at.leader, name));
      return at.world.settle(visitor.run(text)).finally(() => visitor.session.close());
    };
    await run('CREATE DATABASE original');
    await inDatabase('original', TABLE);
    const create = 'CREATE DATABASE twin TEMPLATE original';
    await crashBefore(create, amidRows);
    await inDatabase('original', 'DELETE FROM t WHERE id = 1');
    expect(await resend(create)).toMatchObject({ isResumed: true, written: 1.5 * ROWS });
    const counts = 'SELECT count(n), (SELECT count(*) FROM t WHERE u BETWEEN 0 AND 999) FROM t';
    expect(await inDatabase('twin', counts)).toBe(`SELECT 1 ${ROWS - 1} ${ROWS - 1}`);
    await expectNoLeftovers();
  });
});

describe('the statement starts afresh', () => {
  it.each([
    "SET timezone = 'Asia/Tokyo'",
    "SET default_text_search_config = 'simple'",
    'SET ROLE admin',
    "CREATE OR REPLACE FUNCTION f(n int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN n + 2; END'",
  ])('after %s', async (change) => {
    await run(`CREATE ROLE admin SUPERUSER;
      CREATE FUNCTION f(n int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN n + 1; END'`);
    const alter = 'ALTER TABLE t ALTER n TYPE bigint USING f(n)';
    await crashBefore(alter, amidRows);
    await run(change);
    expect(await resend(alter)).toEqual({ output: 'ALTER TABLE', isResumed: false, written: ROWS });
  });

  it('if its text differs', async () => {
    await crashBefore(INCREMENT, amidRows);
    await resend(`${INCREMENT}0`);
    expect(await run(INCREMENTS)).toBe(`SELECT 1 10 ${ROWS}`);
  });

  it('if the history is no longer protected', async () => {
    await crashBefore(INCREMENT, amidRows);
    const { protections } = must(at.cluster.kv(at.leader));
    for (const { owner } of await at.world.settle(protections.list(signal)))
      await at.world.settle(protections.release(owner, signal));
    expect(await resend(INCREMENT)).toMatchObject({ output: 'ALTER TABLE', isResumed: false });
  });

  it.each(['now()', "'now'::timestamptz", 'pg_backend_pid()'])('if it uses %s', async (value) => {
    const alter = `ALTER TABLE t ALTER n TYPE text USING ${value}`;
    await crashBefore(alter, amidRows);
    expect(await resend(alter)).toMatchObject({ output: 'ALTER TABLE', isResumed: false });
    expect(await run('SELECT count(DISTINCT n) FROM t')).toBe('SELECT 1 1');
  });

  it('if it was sorting the rows by a new key', async () => {
    const alter =
      'ALTER TABLE t ALTER id TYPE float8 USING CASE WHEN id < 100 THEN id ELSE random() END';
    await crashBefore(alter, afterRows);
    expect(await resend(alter)).toMatchObject({ output: 'ALTER TABLE', isResumed: false });
    expect(await run('SELECT count(n) FROM t')).toBe(`SELECT 1 ${ROWS}`);
  });

  it('if the first statement is still running', async () => {
    const finish = await stopBefore(INCREMENT, amidRows);
    expect(await resend(INCREMENT)).toMatchObject({ output: 'ALTER TABLE', isResumed: false });
    expect(await finish()).toBe('ALTER TABLE');
    expect(await run(INCREMENTS)).toBe(`SELECT 1 2 ${ROWS}`);
  });
});

it('a violation that the failed gateway had found is still reported', async () => {
  const alter = `${INCREMENT}, ADD CHECK (n <> 100)`;
  const spy = vi
    .spyOn(FirstPass.prototype, 'close')
    .mockImplementationOnce(function* (): Steps<void> {
      yield new Promise(() => undefined);
    });
  void first.run(alter);
  await at.world.run(5000, () => spy.mock.calls.length > 0);
  at.cluster.crash(gateway);
  expect(await resend(alter)).toMatchObject({ output: '23514', isResumed: true });
  await expectNoLeftovers();
});

it('a role that has lost its privileges cannot resume', async () => {
  await run('CREATE ROLE owners; CREATE ROLE alice IN ROLE owners; ALTER TABLE t OWNER TO owners');
  await at.all(first, ['SET ROLE alice']);
  await crashBefore(INCREMENT, amidRows);
  await run('REVOKE owners FROM alice; SET ROLE alice');
  expect(await resend(INCREMENT)).toMatchObject({ output: '42501', written: 0 });
});

it('a gateway that was only cut off cannot write into the copy that it has lost', async () => {
  const alter = 'ALTER TABLE t ADD s serial UNIQUE';
  const finish = await stopBefore(alter, amidRows);
  at.cluster.net.isolate(at.cluster.at(gateway).id);
  expect(await resend(alter)).toMatchObject({ output: 'ALTER TABLE', isResumed: true });
  const sums = 'SELECT sum(s * n), (SELECT sum(s) FROM t WHERE s BETWEEN 0 AND 9999) FROM t';
  const before = await run(sums);
  at.cluster.net.heal();
  expect(await finish()).toBe('42701');
  expect(await run(sums)).toBe(before);
  await expectNoLeftovers();
});
