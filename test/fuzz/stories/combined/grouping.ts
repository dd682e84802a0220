/**
 * Generates queries with grouping sets. Their keys and constants come from small pools, so that columns, expressions
 * and a function's arguments are often equal without being the same key.
 */
import type { Dice } from '../story.ts';
import { setFunction } from './schema.ts';

const INNER_COLUMNS = [
  'x.g',
  'x.g',
  'x.g',
  'x.k % 2',
  'x.k % 2',
  '#small',
  'mix(x.g, #small)',
  '#size_x % 3',
];
const KEYS = [
  'c1',
  'c2',
  'c3',
  'c1',
  'c2',
  'c3',
  'c1 + #small',
  'c2 % 2',
  'mix(c1, c1)',
  'mix(c2, #small)',
  'coalesce(c3, #small)',
];
const PARAMETERS = ['p', 'q', 'p', 'q', 'c1 + p', 'mix(c2, q)'];
const AGGREGATES = [
  'count(*)',
  'sum(n)',
  'round(avg(n), #small)',
  'count(*) + #small',
  'sum(c1 + #small)',
  'count(distinct c2)',
  'max(length(v::text))',
  'count(distinct v)',
];
/** `A`, `B` and `C` stand for the three keys. */
const SETS = [
  'rollup (A, B, C)',
  'A, rollup (B, C)',
  'A, B, rollup (C)',
  'cube (A, B), C',
  'rollup ((A, B), C)',
  'grouping sets (A, B, C)',
  'grouping sets ((A, B), (B, C), ())',
  'distinct rollup (A, B), rollup (A, C)',
  'A, B, C',
];
const SOURCES = [
  'SELECT from (INNER) s',
  'with s as #materialized (INNER) SELECT from s',
  'SELECT from (INNER union all INNER) s',
  'SELECT from (select * from (INNER) s offset 0) s',
];

/** Returns a query with three keys, the bits of GROUPING() and two numbers. `extraKeys` may also be inner columns. */
function groupingQuery(
  dice: Dice,
  expand: (template: string) => string,
  extraKeys: readonly string[],
  hasLargeKey: boolean,
): string {
  const columns = [1, 2, 3].map(
    (i) => `${dice.pick([...INNER_COLUMNS, ...extraKeys.slice(0, 2)])} as c${i}`,
  );
  const inner = expand(
    `select ${columns.join(', ')}, x.n, #compared_x as v from #rel x where #maybe_x`,
  );
  const isPlain = dice.chance(0.3);
  // PostgreSQL 18 makes further occurrences of a parameter that is a key NULL only if there are no rows.
  const isParameter = (key: string): boolean => /^[pq]$/.test(key);
  const keys = [1, 2, 3]
    .map((i) => {
      if (i === 3 && hasLargeKey) return 'v';
      return isPlain ? `c${i}` : expand(dice.pick([...KEYS, ...extraKeys]));
    })
    .map((key, i, all) => (isParameter(key) && all.indexOf(key) < i ? `c${i + 1}` : key));
  const isByPosition = dice.chance(0.5);
  const sets = dice.pick(SETS).replace(/[ABC]/g, (letter) => {
    const i = 'ABC'.indexOf(letter);
    return isByPosition ? String(i + 1) : (keys[i] ?? '');
  });
  const key = (): string => dice.pick(keys.slice(0, 2));
  // Outside a whole select item, PostgreSQL 18 can confuse `c1 + 1` with the key `c1 + p` where `p` is 1.
  const shapeOf = (text: string): string => text.replace(/\b([pq]|\d+)\b/g, '?');
  const hasTwin = (text: string): boolean =>
    keys.some(
      (other) =>
        other !== text && shapeOf(other) === shapeOf(text) && /\b[pq]\b/.test(`${text} ${other}`),
    );
  const clear = (text: string): string => (hasTwin(text) ? 'count(*)' : text);
  const operand = (): string => clear(key()).replace(/^[pq]$/, 'count(*)');
  const plusSmall = (term: string): string =>
    keys.includes('c1 + p') ? `#small + ${term}` : `${term} + #small`;
  const number = (): string =>
    dice.pick([
      dice.pick(AGGREGATES),
      dice.pick(AGGREGATES),
      plusSmall(operand()),
      `sum(count(*)) over (partition by ${clear(key())})`,
    ]);
  const select = `select ${keys.join(', ')}, grouping(${dice.several(1, 3, () => dice.pick(keys)).join(', ')}), (${number()})::numeric, (${number()})::numeric`;
  const having = dice.pick([
    '',
    '',
    '',
    ` having ${operand()} is null`,
    ` having ${operand()} = #small`,
    ` having grouping(${key()}) = 0`,
    ' having count(*) > #small',
  ]);
  const query = dice
    .pick(SOURCES)
    .replace('SELECT', () => select)
    .replaceAll('INNER', () => inner);
  return expand(`${query} group by ${sets}${having}`);
}

/** Returns a query, or the creation of a view or function with such a query and some uses of it. */
export function groupingStatements(
  dice: Dice,
  expand: (template: string) => string,
  name: string,
): string[] {
  const outer = (): string =>
    dice.pick(['true', 'true', 'k1 is null', 'k2 = #small', 'k2 is not null', 'bits > 0']);
  const columns = 'k1, k2, k3, bits, v1, v2';
  if (dice.chance(0.5)) {
    const query = groupingQuery(dice, expand, [], dice.chance(0.25));
    return dice.pick([
      [query],
      [`select * from (${query}) r (${columns}) where ${expand(outer())}`],
      [
        `create view ${name} (${columns}) as ${query}`,
        `select * from ${name} where ${expand(outer())}`,
      ],
    ]);
  }
  const head = `${name}(p int, q int) returns table (k1 int, k2 int, k3 int, bits int, v1 numeric, v2 numeric)`;
  const calls = [
    ...Array<string>(3).fill(`${name}(#small, #small)`),
    `(values (1), (2)) o (i), ${name}(i, i)`,
    `(values (1), (2)) o (i), ${name}(i, #small)`,
  ];
  return [
    setFunction(dice, head, groupingQuery(dice, expand, PARAMETERS, false)),
    ...dice.several(2, 3, () => expand(`select * from ${dice.pick(calls)} where ${outer()}`)),
  ];
}
