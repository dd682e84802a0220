/**
 * Checks that the transaction wrapper for temporary tables changes nothing for permanent tables. Each script runs on two
 * equal clusters, in sessions that have created a temporary table. On one cluster, they do not wrap their transactions.
 * The results, the waits and the counts of requests must be the same.
 *
 * Sessions without a temporary table would be no exact reference, because they share their plans and so read the
 * catalog at other times.
 */
import { afterEach, describe, expect, expectTypeOf, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import type { SessionTxn } from '../../base/kv/kv-txn.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import type { TemporaryTxn } from '../../sql/session/transaction/temporary-txn.ts';
import { TransactionBlock } from '../../sql/session/transaction/transaction-block.ts';
import { scaledSeeds } from '../support/property-runs.ts';
import { placeLeaders } from './place-leaders.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

/** A session, by its position in `NODES`, and its next statement. */
type Step = readonly [session: number, text: string];

interface Outcome {
  readonly result: string;
  /** The counters that rose on any node, until the statement ended or was blocked. */
  readonly counts: Readonly<Record<string, number>>;
}

/** With five nodes, each lacks the replicas of some ranges, so that prefetching matters. */
const NODE_COUNT = 5;
const NODES = [1, 4, 5];
const BLOCKED_MS = 300;
const COUNTED = /^(range(Reads|Locks|Prepares)|route|txn|lock)/;
const SCHEMA = [
  'CREATE TABLE t (k int PRIMARY KEY, kind int, unused int)',
  'INSERT INTO t SELECT i, i % 10, 0 FROM generate_series(1, 300) i',
  'ALTER TABLE t SPLIT AT VALUES (50), (100), (150), (200), (250)',
  'CREATE TABLE child (k int PRIMARY KEY, a int REFERENCES t, b int REFERENCES t, u int UNIQUE)',
  'ALTER TABLE child SPLIT AT VALUES (10)',
  'CREATE TABLE log (n int)',
];

async function start(seed: number): Promise<[Setting, Client[]]> {
  const at = await Setting.start(seed, {}, NODE_COUNT);
  await at.all(await at.world.settle(at.connect(1)), SCHEMA);
  await placeLeaders(at, (position, replicas) => replicas[position % replicas.length]);
  const clients: Client[] = [];
  for (const node of NODES) {
    const client = await at.world.settle(at.connect(node));
    expect(await at.all(client, ['CREATE TEMP TABLE own ()'])).toEqual(['CREATE TABLE']);
    clients.push(client);
  }
  return [at, clients];
}

function countersOf({ cluster }: Setting): Map<string, number> {
  const sums = new Map<string, number>();
  for (const { node } of cluster.machines) {
    for (const [name, count] of Object.entries(must(node).status().counters))
      if (COUNTED.test(name)) sums.set(name, (sums.get(name) ?? 0) + count);
  }
  return sums;
}

/** Skips the steps of a session that is blocked. A step's result includes those of the statements that it unblocks. */
async function run(seed: number, steps: readonly Step[], isWrapped: boolean): Promise<Outcome[]> {
  const [at, clients] = await start(seed);
  const wrap = vi.spyOn(TransactionBlock.prototype, 'useTemporary');
  if (!isWrapped) wrap.mockReturnValue();
  const running = new Set<number>();
  const ended = new Map<number, string>();
  const outcomes: Outcome[] = [];
  for (const [session, text] of steps) {
    if (running.has(session)) continue;
    const before = countersOf(at);
    running.add(session);
    void must(clients[session])
      .run(text)
      .then((result) => {
        running.delete(session);
        ended.set(session, result);
      });
    await at.world.run(BLOCKED_MS, () => running.size === 0);
    const results = NODES.flatMap((_, each) => ended.get(each) ?? []);
    ended.clear();
    const counts = Array.from(countersOf(at), ([name, count]) => {
      return [name, count - must(before.get(name))] as const;
    });
    outcomes.push({
      result: `${text}: ${[...results, ...(running.has(session) ? ['blocked'] : [])].join(', ')}`,
      counts: Object.fromEntries(counts.filter(([, count]) => count > 0)),
    });
  }
  expect(wrap).toHaveBeenCalled();
  wrap.mockRestore();
  return outcomes;
}

function randomSteps(seed: number): Step[] {
  const random = seededRandom(seed);
  const pick = <T>(all: readonly T[]): T => must(all[random.int(0, all.length - 1)]);
  const key = (): number => pick([7, 8, 57, 120, 170, 207, 260, 301]);
  const small = (): number => random.int(5, 15);
  const statements = [
    () => 'BEGIN',
    () => 'BEGIN',
    () => 'COMMIT',
    () => 'COMMIT',
    () => pick(['SAVEPOINT s', 'ROLLBACK TO s']),
    () => `SET force_parallel_mode = ${pick(['on', 'off'])}`,
    () => `SET transaction_replay = ${pick(['on', 'off'])}`,
    () => `SELECT count(*) FROM t WHERE kind = ${pick([0, 7])}`,
    () => `SELECT kind FROM t WHERE k = ${key()} ${pick(['', 'FOR SHARE', 'FOR UPDATE'])}`,
    () => `SELECT k FROM t WHERE k IN (${key()}, ${key()}) AND kind = 7 FOR UPDATE`,
    () => 'SELECT k FROM t WHERE kind = 7 ORDER BY k LIMIT 1 FOR UPDATE SKIP LOCKED',
    () => 'SELECT sum(t.kind) FROM child JOIN t ON t.k = child.a',
    () => `UPDATE t SET ${pick(['kind = kind + 1', 'unused = unused + 1'])} WHERE k = ${key()}`,
    () => `INSERT INTO t VALUES (${key()}, 7, 0) ON CONFLICT (k) DO UPDATE SET kind = 7`,
    () => `DELETE FROM t WHERE k = ${key()}`,
    () => `INSERT INTO child VALUES (${small()}, ${key()}, ${key()}, ${small()})`,
    () => `INSERT INTO child (k, a) VALUES (${small()}, ${key()}), (${small()}, ${key()})`,
    () => `UPDATE child SET a = ${key()}, b = ${key()} WHERE k = ${small()}`,
    () => 'INSERT INTO log VALUES (1); NOTIFY changes',
  ];
  const sessions = [...NODES.keys()];
  const steps = Array.from({ length: 150 }, (): Step => [pick(sessions), pick(statements)()]);
  const ends = sessions.flatMap(() => sessions.map((each): Step => [each, 'COMMIT']));
  return [...steps, ...ends, [0, 'SELECT sum(kind), sum(unused) FROM t; TABLE child']];
}

afterEach(() => {
  vi.restoreAllMocks();
});

describe('the wrapper for temporary tables', () => {
  it.each([
    ['unused = 1', 'COMMIT'],
    ['kind = 7', '40001'],
  ])('keeps the read filter of a parallel scan: SET %s gives %s', async (change, end) => {
    const steps: Step[] = [
      [
        0,
        'SET force_parallel_mode = on; SET transaction_replay = off; SET read_reservations = off',
      ],
      [0, 'BEGIN ISOLATION LEVEL SERIALIZABLE'],
      [0, 'SELECT count(*) FROM t WHERE kind = 7'],
      [1, `UPDATE t SET ${change} WHERE k = 120`],
      [0, 'INSERT INTO log VALUES (30)'],
      [0, 'COMMIT'],
    ];
    const outcomes = await run(1, steps, true);
    expect(outcomes.at(-1)?.result).toBe(`COMMIT: ${end}`);
    expect(outcomes).toEqual(await run(1, steps, false));
  });

  it.each(scaledSeeds(5))('changes no outcome of a random script, with seed %i', async (seed) => {
    const steps = randomSteps(seed);
    expect(await run(seed, steps, true)).toEqual(await run(seed, steps, false));
  });

  it('reports the violation of a presumed check, and commits nothing', async () => {
    const [at, [client]] = await start(1);
    const results = await at.all(must(client), [
      'CREATE TEMP TABLE emptied (k int) ON COMMIT DELETE ROWS',
      'INSERT INTO child (k, a) VALUES (1, 7), (11, 207)',
      'INSERT INTO child (k, a) VALUES (2, 7), (11, 207)',
      'INSERT INTO child (k, a) VALUES (2, 7), (12, 301)',
      'SELECT k FROM child ORDER BY k',
    ]);
    expect(results.slice(1)).toEqual(['INSERT 0 2', '23505', '23503', 'SELECT 2 1 11']);
  });
});

/** `implements` accepts a method that lacks trailing parameters. The type check of this file does not. */
it('the wrapper declares every parameter of every method', () => {
  type Arity<Member> = Member extends (...all: infer All) => unknown ? All['length'] : 0;
  type Incomplete = {
    [Name in keyof SessionTxn]-?: Arity<SessionTxn[Name]> extends Arity<TemporaryTxn[Name]>
      ? never
      : Name;
  }[keyof SessionTxn];
  expectTypeOf<Incomplete>().toBeNever();
});
