/** Tests that the rows which a scan rejects cause no conflict, whichever index it uses (TXN-20). */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Mechanism } from '../../base/contention/mechanisms.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const ROUNDS = 60;
const SCHEMA = `CREATE TABLE t (id int PRIMARY KEY, kind int, place int, code int UNIQUE, tags int[], owner int, note int);
  CREATE INDEX ON t (kind); CREATE INDEX ON t (place) INCLUDE (owner); CREATE INDEX ON t USING gin (tags);
  CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0), (2, 0)`;
const rowsUpTo = (count: number): string =>
  `DELETE FROM t; INSERT INTO t SELECT g, 1, g, g, '{1}', g, 0 FROM generate_series(1, ${count}) g`;
/** Puts the indexes in another range than the rows. */
const SPLIT = 'ALTER TABLE t SPLIT AT VALUES (100000)';

/** Each statement has the plan that is named, and accepts only rows of owner 1. */
const QUERIES = [
  ['Index Scan', 'SELECT id, note FROM t WHERE kind = 1 AND owner = 1 ORDER BY id'],
  ['Index Scan', 'SELECT sum(id + note) FROM t WHERE kind IN (1, 2) AND owner = 1'],
  ['Index Scan', 'SELECT sum(id + note) FROM t WHERE kind > 0 AND owner = 1'],
  ['Index Scan', 'SELECT id, note FROM t WHERE owner = 1 ORDER BY code LIMIT 2'],
  ['Index Only Scan', 'SELECT count(*) FROM t WHERE place BETWEEN 1 AND 50 AND owner = 1'],
  ['Bitmap Heap Scan', "SELECT sum(id + note) FROM t WHERE tags @> '{1}' AND owner = 1"],
  ['Bitmap Heap Scan', 'SELECT sum(id + note) FROM t WHERE (kind = 1 OR code = 2) AND owner = 1'],
  ['Point Read', 'SELECT note FROM t WHERE id = 2 AND owner = 1'],
  ['Point Read', 'SELECT note FROM t WHERE code = 3 AND owner = 1'],
  [
    'Point Read',
    'SELECT sum(note) FROM (VALUES (1), (2), (3)) v (n) LEFT JOIN t ON id = n AND owner = 1',
  ],
  [
    'Point Read',
    'SELECT sum(note) FROM (VALUES (1), (2), (3)) v (n) LEFT JOIN t ON code = n AND owner = 1',
  ],
] as const;
const LOCKING = [
  ['Index Scan', 'SELECT note FROM t WHERE kind = 1 AND owner = 1 FOR UPDATE'],
  ['Index Scan', 'UPDATE t SET note = 1 WHERE kind = 1 AND owner = 1'],
  ['Index Scan', 'DELETE FROM t WHERE kind = 1 AND owner = 1'],
] as const;
const REJECTED_WRITES = `UPDATE t SET note = 7, owner = 7 WHERE id = 2; DELETE FROM t WHERE id = 3;
  UPDATE t SET kind = 0, place = 0, tags = '{}' WHERE id = 4; INSERT INTO t VALUES (0, 1, 5, 0, '{1}', 9, 0)`;

interface Pair {
  readonly reader: Client;
  readonly writer: Client;
}

async function onCluster<T>(
  work: (pair: Pair) => Promise<T>,
  contentionOff: Mechanism[] = [],
): Promise<T> {
  const setting = await Setting.startUnsealed(1, { contentionOff });
  const run = async (): Promise<T> => {
    const reader = await setting.connect(setting.others[0]);
    const writer = await setting.connect(setting.leader);
    expect(await writer.run(SCHEMA)).toMatch(/INSERT 0 2$/);
    await reader.run('SET transaction_replay = off; SET read_reservations = off');
    return work({ reader, writer });
  };
  return setting.world.settle(run(), 600_000);
}

/** Commits `writes` from the other session, and makes the reader's snapshot move past them. */
async function moveSnapshot({ reader, writer }: Pair, writes: string): Promise<string> {
  await writer.run(writes);
  await writer.run('UPDATE counter SET n = n + 1 WHERE id = 1');
  return reader.run('SELECT FROM counter WHERE id = 1 FOR UPDATE');
}

const BEGIN = 'BEGIN; UPDATE counter SET n = n + 1 WHERE id = 2';

describe('rows that a scan rejects', () => {
  it('cause no conflict at a commit or a move of the snapshot, in any plan', () =>
    onCluster(async (pair) => {
      const { reader, writer } = pair;
      // In one range, the leader decides at the commit. The other cases need a predicate read.
      for (const layout of ['SELECT', SPLIT]) {
        await writer.run(layout);
        for (const [plan, text] of [...QUERIES, ...LOCKING]) {
          expect.soft(await reader.run(`EXPLAIN ${text}`), text).toContain(plan);
          for (const moves of [false, true]) {
            await writer.run(rowsUpTo(6));
            await reader.run(`${BEGIN}; ${text}; ${text}`);
            await (moves ? moveSnapshot(pair, REJECTED_WRITES) : writer.run(REJECTED_WRITES));
            expect.soft(await reader.run('COMMIT'), `${layout}; ${text}; ${moves}`).toBe('COMMIT');
          }
        }
      }
    }));

  it('cause no conflict after the read set was merged', () =>
    onCluster(async (pair) => {
      await pair.writer.run(rowsUpTo(600));
      await pair.reader.run(BEGIN + `; ${QUERIES[0][1]}`.repeat(20));
      await moveSnapshot(pair, REJECTED_WRITES);
      expect(await pair.reader.run('COMMIT')).toBe('COMMIT');
    }));

  it('conflict once they match, although the snapshot has moved past their insertion', () =>
    onCluster(async (pair) => {
      await pair.writer.run(rowsUpTo(5));
      await pair.reader.run(`${BEGIN}; ${QUERIES[0][1]}`);
      expect(await moveSnapshot(pair, REJECTED_WRITES)).toBe('SELECT 1');
      await pair.writer.run('UPDATE t SET owner = 1 WHERE id = 0');
      expect(await pair.reader.run('COMMIT')).toBe('40001');
    }));

  it('conflict while a cursor may still hold their index entries', () =>
    onCluster(async (pair) => {
      await pair.writer.run(rowsUpTo(5));
      await pair.reader.run(
        `${BEGIN}; DECLARE c CURSOR FOR SELECT note FROM t WHERE kind = 1 AND owner < 3; FETCH c`,
      );
      expect(await moveSnapshot(pair, 'DELETE FROM t WHERE id = 4')).toBe('40001');
    }));

  it('never hide a change of the result, and only add commits to those without predicate reads', async () => {
    const [on, off] = [
      await onCluster(randomRounds),
      await onCluster(randomRounds, ['predicate-reads']),
    ];
    expect(on).toEqual(expect.arrayContaining(off));
    expect(on.length).toBeGreaterThan(off.length);
    expect(on.length).toBeLessThan(ROUNDS);
  });
});

it('a plan that stops early conflicts with the writes that change its page, and not with distant ones', () =>
  onCluster(async ({ reader, writer }) => {
    await writer.run(`CREATE TABLE s (id int PRIMARY KEY, a int, b int, c int);
      CREATE INDEX ON s (a, b); INSERT INTO s SELECT g, g % 3, g / 9, g FROM generate_series(1, 1200) g`);
    await reader.run('ANALYZE s');
    for (const [plan, query] of [
      ['Incremental Sort', 'SELECT c FROM s WHERE a = 1 ORDER BY b, c LIMIT 4'],
      ['For Each Value', 'SELECT c FROM s WHERE a IN (1, 2) AND c <> 2 ORDER BY b, c LIMIT 6'],
      ['Group Aggregate', 'SELECT sum(c) FROM s WHERE a = 1 GROUP BY b ORDER BY b LIMIT 2'],
      ['Unique', 'SELECT DISTINCT ON (b) c FROM s WHERE a = 1 ORDER BY b, c LIMIT 2'],
      [
        'Merge Append',
        'SELECT b, c FROM s WHERE a = 1 UNION ALL SELECT id, c FROM s ORDER BY 1, 2 LIMIT 4',
      ],
    ] as const) {
      expect.soft(await reader.run(`EXPLAIN ${query}`)).toContain(plan);
      for (const [write, outcome] of [
        ['INSERT INTO s VALUES (5000, 1, 1, -1)', '40001'],
        ['UPDATE s SET c = -1 WHERE id = 16', '40001'],
        ['INSERT INTO s VALUES (5000, 1, 999, -1)', 'COMMIT'],
      ] as const) {
        await reader.run(`${BEGIN}; ${query}`);
        await writer.run(write);
        expect.soft(await reader.run('COMMIT'), `${query}; ${write}`).toBe(outcome);
        await reader.run('DELETE FROM s WHERE id = 5000; UPDATE s SET c = 16 WHERE id = 16');
      }
    }
  }));

it('a skip scan and a partial index conflict with the writes that change their result', () =>
  onCluster(async ({ reader, writer }) => {
    await writer.run(`CREATE TABLE s (a int, b int, c int, is_open bool, PRIMARY KEY (a, b));
      CREATE INDEX ON s (a, c); CREATE INDEX ON s (a) WHERE is_open;
      INSERT INTO s SELECT g % 2 * 10, g, g, g = 7 FROM generate_series(1, 1200) g`);
    await reader.run('ANALYZE s');
    for (const condition of ['b = 7', 'c = 7', 'is_open']) {
      const query = `SELECT count(*) FROM s WHERE ${condition}`;
      expect(await reader.run(`EXPLAIN ${query}`)).toMatch(/Skip Scan|Index Only Scan/);
      const outcomeAfter = async (write: string): Promise<string> => {
        await reader.run(`${BEGIN}; ${query}`);
        await writer.run(write);
        return reader.run('COMMIT');
      };
      // New groups before, between and after the existing ones.
      for (const a of [-5, 5, 15]) {
        expect(await outcomeAfter(`INSERT INTO s VALUES (${a}, 7, 7, true)`), query).toBe('40001');
        await reader.run(`DELETE FROM s WHERE a = ${a}`);
      }
      expect(await outcomeAfter('UPDATE s SET c = c + 2000 WHERE a = 0 AND b = 500'), query).toBe(
        'COMMIT',
      );
    }
  }));

/** Returns the rounds in which the reader committed. Its query must then still give the same result. */
async function randomRounds(pair: Pair): Promise<number[]> {
  const { reader, writer } = pair;
  let state = 1;
  const below = (count: number): number => (state = (state * 48_271) % 2_147_483_647) % count;
  const pick = <T>(all: readonly T[]): T => must(all[below(all.length)]);
  const write = (): string => {
    const [id, n] = [below(6), below(3)];
    const set = pick([
      `kind = ${n}`,
      `place = ${n}`,
      `tags = '{${n}}'`,
      'code = -code',
      `note = ${n}`,
    ]);
    return pick([
      `INSERT INTO t VALUES (${id}, 1, 1, ${id}, '{1}', ${n}, 0) ON CONFLICT DO NOTHING`,
      `UPDATE t SET ${set} WHERE id = ${id}`,
      `UPDATE t SET ${set} WHERE owner = 1`,
      `UPDATE t SET owner = ${n} WHERE id = ${id}`,
      `DELETE FROM t WHERE id = ${id} AND owner <> 1`,
    ]);
  };
  const committed: number[] = [];
  await writer.run(`${rowsUpTo(5)}; UPDATE t SET owner = id % 2`);
  for (let round = 0; round < ROUNDS; round++) {
    if (round === ROUNDS / 2) await writer.run(SPLIT);
    const [[, text], before, after] = [pick(QUERIES), `${write()}; ${write()}`, write()];
    await reader.run(BEGIN);
    const seen = await reader.run(text);
    expect(seen).toMatch(/^SELECT/);
    await moveSnapshot(pair, before);
    await writer.run(after);
    if ((await reader.run('COMMIT')) !== 'COMMIT') continue;
    committed.push(round);
    expect(await writer.run(text), `${text}; ${before}; ${after}`).toBe(seen);
  }
  return committed;
}
