/**
 * Optimizer benchmarks: queries over small tables whose run time depends on the plan. Many would take minutes if
 * executed as written. The tables have no secondary indexes. Each query returns a few rows in a defined order.
 */
import type { Session } from '../workload.ts';
import { copyRows, numbered } from '../workloads/support.ts';

const PAIRS = 5000;
const NUMBERS = 10_000;
const LINKS = 64;
const LINK_ROWS = 10;
const LINK_TABLES = [...numbered(0, LINKS, (i) => `link${i}`)];

export async function loadShapes(session: Session): Promise<void> {
  await session.query(
    `create table pairs (id int, v int);
     create table numbers (id int primary key, mixed int, turned int, ten int, thousand int, word text)`,
  );
  const fill = (table: string, rows: number, row: (id: number) => string): Promise<void> =>
    copyRows(session, table, numbered(0, rows, row));
  await fill('pairs', PAIRS, (id) => `${id}\t${id % 100}`);
  await fill('numbers', NUMBERS, numbersRow);
  for (const link of LINK_TABLES) {
    await session.query(`create table ${link} (id int primary key, next int)`);
    await fill(link, LINK_ROWS, (id) => `${id}\t${(id + 3) % LINK_ROWS}`);
  }
}

/** Returns one row of the table `numbers`. The columns `mixed` and `turned` are both permutations of the IDs. */
function numbersRow(id: number): string {
  const mixed = (id * 7919) % NUMBERS;
  const word = mixed.toString(26).padStart(6, 'a').toUpperCase();
  return [id, mixed, NUMBERS - 1 - id, mixed % 10, mixed % 1000, word].join('\t');
}

const CHAIN = LINK_TABLES.slice(1).map((next, i) => `link${i}.next = ${next}.id`);
const SELF_JOIN = 'select count(*) from numbers a join numbers b on a.mixed = b.turned';
const LITTLE_MEMORY = `set work_mem = '64kB'`;

export const SHAPES = {
  'exists-on: EXISTS in ON': `select count(*), count(b.id) from pairs a
     left join pairs b on a.id = b.id and exists (select 1 from pairs c where c.v = b.id)`,
  'exists-nested: NOT EXISTS within EXISTS': `select count(*) from pairs a, pairs b where a.v = b.v and exists (
       select 1 from pairs c where b.id = c.id and not exists (select 1 from pairs d where a.v = d.v))`,
  'exists-or: EXISTS under OR': `select count(*) from numbers a
     where exists (select 1 from numbers b where b.mixed = a.turned) or ten < 0`,
  'exists-or-key: EXISTS under OR, by primary key': `select count(*) from numbers a
     where exists (select 1 from numbers b where b.id = a.turned) or ten < 0`,
  'exists: EXISTS':
    'select count(*) from numbers a where exists (select 1 from numbers b where b.thousand = a.turned)',
  'scalar: correlated scalar subquery':
    'select sum((select max(b.id) from pairs b where b.v = a.id)) from pairs a where id < 500',
  [`chain: chain join of ${LINKS} tables`]: `select count(*), sum(link0.id * link${LINKS - 1}.next)
     from ${LINK_TABLES.join(', ')} where ${CHAIN.join(' and ')}`,
  'never: WHERE 1 = 0': 'select * from generate_series(1, 100000000) where 1 = 0',
  'join: join of 10,000 rows': SELF_JOIN,
  'join-full: full join': 'select count(*) from pairs a full join pairs b on a.id = b.v',
  'join-keys: join of three tables by primary key': `select count(*), sum(c.ten) from numbers a
     join numbers b on b.id = a.mixed join numbers c on c.id = b.turned`,
  'join-or: join with an OR condition':
    'select count(*) from pairs a join pairs b on a.id = b.id or a.v = b.id',
  'top: top ten by a text column': 'select word from numbers order by word limit 10',
  'count: count of 10,000 rows': 'select count(*) from numbers',
  'like: LIKE': `select count(*) from numbers where word like '%AAAA%'`,
  'union: UNION':
    'select count(*) from (select mixed from numbers union select turned from numbers) u',
  'series: generate_series for each row, sorted':
    'select id, generate_series(1, 10) from numbers order by mixed limit 7',
  'series-limit: generate_series with LIMIT': 'select * from generate_series(1, 100000) limit 3',
  'spill-group: GROUP BY with 64 kB of work_mem': `${LITTLE_MEMORY};
     select count(*), max(n) from (select count(*) n from numbers group by mixed) g`,
  'spill-join: join with 64 kB of work_mem': `${LITTLE_MEMORY}; ${SELF_JOIN}`,
};
