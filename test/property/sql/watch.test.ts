/** Checks on the local store that a listing plus its watch equals every later listing, and the limits of a watch. */
import { describe, expect, it } from 'vitest';
import { NodeMemory } from '../../../sql/exec/node-memory.ts';
import type { SqlError } from '../../../sql/errors/sql-error.ts';
import { must } from '../../../base/assert.ts';
import { seededRandom } from '../../../src/app/sim/world.ts';
import { settle } from '../../support/manual-scheduler.ts';
import { harnessOver, linesOf, makeHarness } from '../../support/sql-harness.ts';
import { PROPERTY_SEED } from '../../support/property-runs.ts';

const PARTITIONS = ['a', 'b', 'c'];

async function setUp(batchRows?: number, memory = new NodeMemory()) {
  const { kv, time } = makeHarness(batchRows === undefined ? {} : { batchRows });
  const session = await harnessOver(kv, time, memory).open();
  const sql = (text: string): Promise<string[]> => linesOf(session, text);
  await sql('CREATE EXTENSION coord');
  const watch = (after: string, more = ''): Promise<string[]> =>
    sql(`SELECT * FROM coord.watch('t', ${after}, 0${more})`);
  const revision = async (): Promise<string> => must((await sql('SELECT coord.revision()'))[0]);
  /** Lets parked cursors and idle feeds close. */
  const idle = async (): Promise<void> => {
    for (let i = 0; i < 3; i++) {
      time.advance(10_000);
      await settle();
    }
  };
  return { kv, time, sql, watch, revision, idle };
}

/** A client's copy of the rows with one prefix. */
interface Mirror {
  readonly prefix: string;
  readonly rows: Map<string, string>;
  position: string;
}

function apply(mirror: Mirror, lines: readonly string[]): void {
  const { rows } = mirror;
  for (const line of lines) {
    const [revision = '', op, key = '', old, row = ''] = line.split('|');
    if (op === 'resolved') mirror.position = revision;
    else expect(Number(revision)).toBeGreaterThan(Number(mirror.position));
    if (op === 'truncate') rows.clear();
    if (op === 'insert') expect(rows.has(key)).toBe(false);
    if (op === 'update' || op === 'delete') expect(old).toBe(rows.get(key));
    if (op === 'delete') rows.delete(key);
    if (op === 'insert' || op === 'update') rows.set(key, row);
  }
}

/** The last seed has almost no events in its first 120 steps. */
const SEEDS = [PROPERTY_SEED * 100, PROPERTY_SEED * 100 + 1, 1_471_501_001];

it.each(SEEDS)('a listing plus its watch equals a later listing (seed %i)', async (seed) => {
  const random = seededRandom(seed);
  const pick = <T>(items: readonly T[]): T => must(items[Math.floor(random.next() * items.length)]);
  const { time, sql, watch } = await setUp(1 + (seed % 2) * 2);
  await sql('CREATE TABLE t (p text, k text, v int, PRIMARY KEY (p, k)) PARTITION BY LIST (p)');
  const statement = (): string => {
    const [p, k, v] = [pick(PARTITIONS), pick(['x', 'xy', 'y', 'z']), pick([1, 2, 3])];
    const upsert = `VALUES ('${p}', '${k}', ${v}) ON CONFLICT (p, k) DO UPDATE SET v = ${v}`;
    return pick([
      ...Array.from({ length: 4 }, () => `INSERT INTO t_${p} (p, k, v) ${upsert}`),
      `CREATE TABLE t_${p} PARTITION OF t FOR VALUES IN ('${p}')`,
      `CREATE TABLE t_${p} (v int, k text, p text, PRIMARY KEY (p, k))`,
      `ALTER TABLE t ATTACH PARTITION t_${p} FOR VALUES IN ('${p}')`,
      `UPDATE t SET v = v + 1 WHERE k <> '${k}'`,
      `UPDATE t SET p = '${p}' WHERE k = '${k}' AND v = ${v}`,
      `DELETE FROM t WHERE v = ${v}`,
      pick([
        `ALTER TABLE t DETACH PARTITION t_${p}`,
        `DROP TABLE t_${p}`,
        `TRUNCATE t_${p}`,
        'TRUNCATE t',
      ]),
    ]);
  };
  const filters = { NULL: 'true', "'a'": "p = 'a'", "ARRAY['b', 'x']": "p = 'b' AND k LIKE 'x%'" };
  const list = async (prefix: string, filter: string): Promise<Mirror> => {
    const lines = await sql(`SELECT r, to_jsonb(t) - 'v', to_jsonb(t)
      FROM coord.revision() r LEFT JOIN t ON ${filter}`);
    const fields = lines.map((line) => line.split('|'));
    const rows = fields.flatMap(([, key = '', row = '']) =>
      key.startsWith('{') ? [[key, row] as const] : [],
    );
    return { prefix, rows: new Map(rows), position: must(fields[0]?.[0]) };
  };
  const mirrors: [Mirror, string][] = [];
  let eventCount = 0;
  for (let step = 0; step < (eventCount > 20 ? 120 : 5000); step++) {
    // Many statements fail, for example because their partition does not exist.
    await sql(Array.from({ length: pick([1, 1, 2, 3]) }, statement).join('; ')).catch(
      (error: unknown) => expect((error as SqlError).sqlState).toMatch(/^(23|42|55)/),
    );
    time.advance(pick([0, 0, 0, 700, 11_000]));
    const [prefix, filter] = pick(Object.entries(filters));
    if (step % 15 === 0) mirrors.push([await list(prefix, filter), filter]);
    if (random.next() < 0.6) continue;
    const [mirror, own] = pick(mirrors);
    const lines = await watch(mirror.position, `, ${mirror.prefix}`);
    eventCount += lines.length - 1;
    apply(mirror, lines);
    expect(mirror.rows).toEqual((await list(mirror.prefix, own)).rows);
  }
  expect(eventCount).toBeGreaterThan(20);
});

describe('the limits of a watch', () => {
  const revisionsOf = (lines: readonly string[]): string[] =>
    lines.map((line) => line.slice(0, line.indexOf('|')));

  it('returns a backlog in bounded calls of whole revisions, and reads it only once', async () => {
    const memory = new NodeMemory();
    const { kv, time, sql, watch, revision, idle } = await setUp(3, memory);
    await sql('CREATE TABLE t (id serial PRIMARY KEY, v text)');
    let position = await revision();
    for (let i = 0; i < 12; i++)
      await sql("INSERT INTO t (v) VALUES (repeat('x', 200000)), (repeat('y', 200000))");
    time.advance(5000);
    const usedBytes = memory.sessionBytes;
    let feedCount = 0;
    const feed = kv.feed.bind(kv);
    kv.feed = (options) => (feedCount++, feed(options));
    const counts: number[] = [];
    while (counts.at(-1) !== 0) {
      const revisions = revisionsOf(await watch(position));
      position = must(revisions.pop());
      expect(revisions).toHaveLength(2 * new Set(revisions).size);
      counts.push(revisions.length);
      if (counts.length === 1) expect(memory.sessionBytes).toBeGreaterThan(usedBytes);
    }
    expect(Math.max(...counts)).toBeLessThanOrEqual(6);
    expect(counts.reduce((sum, count) => sum + count)).toBe(24);
    // One shared feed, and one private feed.
    expect(feedCount).toBe(2);
    await idle();
    expect(memory.sessionBytes).toBe(usedBytes);
  });

  it.each([
    ["INSERT INTO t SELECT i, repeat('x', 1000000) FROM generate_series(10, 80) i"],
    ['ALTER TABLE t ATTACH PARTITION large FOR VALUES FROM (100) TO (200)'],
  ])('can go on after a revision that is too large: %s', async (text) => {
    const { sql, watch, revision } = await setUp();
    await sql(`CREATE TABLE t (id int PRIMARY KEY, v text) PARTITION BY RANGE (id);
      CREATE TABLE small PARTITION OF t FOR VALUES FROM (0) TO (100);
      CREATE TABLE large (LIKE t INCLUDING ALL);
      INSERT INTO large SELECT i, repeat('x', 1000000) FROM generate_series(100, 105) i`);
    const start = await revision();
    await sql('INSERT INTO t VALUES (1)');
    await sql(text);
    const [large] = await sql('SELECT coord.last_revision()');
    await sql('INSERT INTO t VALUES (2)');
    const before = await watch(start);
    expect(before).toEqual([
      expect.stringContaining('{"id": 1}'),
      expect.stringContaining('resolved'),
    ]);
    await expect(watch(must(revisionsOf(before).at(-1)))).rejects.toMatchObject({
      sqlState: '54000',
      hint: expect.stringContaining(`after => ${large}`) as string,
    });
    expect(await watch(must(large))).toEqual([
      expect.stringContaining('{"id": 2}'),
      expect.anything(),
    ]);
  });
});
