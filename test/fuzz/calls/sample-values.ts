/** Arguments for the call sweep. The first sample of a type is ordinary, and the others are extreme or large. */
import type { SqlType } from '../../../sql/types/sql-type.ts';
import { catalogNameOf } from '../../../sql/types/type-registry.ts';

/** At these sizes linear work takes milliseconds, quadratic work takes seconds, and few calls are offloaded. */
const LENGTH = 100_000;
const ITEMS = 12_000;

const run = (unit: string, length = LENGTH): string => unit.repeat(length / unit.length);
const list = (item: (i: number) => string | number, separator = ',', count = ITEMS): string =>
  Array.from({ length: count }, (_, i) => item(i)).join(separator);
const words = (text: string): string[] => text.split(' ');
/** Nearly matches a run of `unit` at every position, from either end. */
const nearRun = (unit: string, other: string): string =>
  run(unit, LENGTH / 4) + other + run(unit, LENGTH / 4);

const integers = (bits: bigint): string[] =>
  [1n, 0n, -1n, 30_000n, 2n ** bits - 1n, -(2n ** bits)].map(String);
const SPECIAL = words('1.5 0 -1 NaN Infinity -Infinity');
const POINTS = ['(1,2)', '(0,0)', '(1e308,-1e308)', '(NaN,Infinity)'];
const POINT_PAIRS = POINTS.map((point) => `(${point},(3,4))`);
const circleOf = (radius: number): string =>
  `(${list((i) => `(${radius * Math.cos(i / 1000)},${radius * Math.sin(i / 1000)})`, ',', 6000)})`;
const DAYS = ['2024-02-29', '4714-11-24 BC', 'infinity', '-infinity'];

/** Each key lists the catalog names of the types that share the samples. */
const SAMPLES: Readonly<Record<string, readonly string[]>> = {
  'text varchar bpchar citext': [
    'a',
    '',
    'day',
    'UTC',
    '1',
    '\\',
    '%😀_',
    'constructor',
    run('a'),
    nearRun('a', 'b'),
    `1${run(' ')}x`,
    `${run('0')}x`,
    run('('),
    list((i) => `w${i}`, ' '),
    `a${run('\u0301\u0323')}`,
  ],
  'name char refcursor': ['a', '', 'quorate'],
  bytea: ['a', '', '\\xff00', run('a'), nearRun('a', 'b')],
  'bit varbit': ['101', '', run('0'), nearRun('0', '1')],
  bool: ['t', 'f'],
  int2: integers(15n),
  int4: integers(31n),
  int8: integers(63n),
  'oid xid cid regclass regtype regrole regnamespace regproc regprocedure regoper regoperator regcollation regdictionary':
    words('1259 0 4294967295'),
  regconfig: ['3748', '0'],
  xid8: ['3', '18446744073709551615'],
  float4: [...SPECIAL, '3e38', '1e-45'],
  float8: [...SPECIAL, '5e-324', '-5e305', '1e19', '1.7e308'],
  numeric: [
    ...SPECIAL,
    '1e19',
    '-1e400',
    '1e-400',
    list((i) => i, '', 8000),
    `0.${run('7', 16_000)}`,
  ],
  money: words('1 0 92233720368547758.07 -92233720368547758.08'),
  date: [...DAYS, '5874897-12-31'],
  'timestamp timestamptz': [...DAYS, '294276-12-31 23:59:59.999999'],
  'time timetz': words('12:00 00:00+15:59 24:00-15:59'),
  interval: [
    '1 day',
    '0',
    '1 microsecond',
    'infinity',
    '-infinity',
    '-178000000 years',
    '2147483647 days 2562047788 hours',
  ],
  uuid: ['01900000-0000-7000-8000-000000000000', run('f', 32)],
  'json jsonb': [
    '{"a":[1]}',
    'null',
    '[]',
    '1e400',
    run('[', 400) + run(']', 400),
    `[${list((i) => i)}]`,
    `{${list((i) => `"${i}":1`)}}`,
    `"${run('a')}"`,
  ],
  jsonpath: ['$.a', '$.**.**', '$[*] ? (@ == $[*])', '$.double()', '$[2147483648]'],
  xml: ['<a/>', '', run('<a/>')],
  hstore: ['a=>1', '', 'a=>NULL', list((i) => `${i}=>1`)],
  oidvector: ['23 25', '', '0 4294967295', list(() => 23, ' ')],
  tsvector: ['a:1', '', list((i) => `w${i}:${i + 1}`, ' ')],
  tsquery: ['a', '', '!a <16384> b', list((i) => `w${i}:*`, '&', 2000)],
  'inet cidr': words('10.0.0.0/8 0.0.0.0/0 255.255.255.255 ffff::/16'),
  'macaddr macaddr8': ['08:00:2b:01:02:03'],
  pg_lsn: words('0/1 FFFFFFFF/FFFFFFFF'),
  tid: ['(1,1)'],
  'pg_snapshot txid_snapshot': ['3:9:4', `3:99999:${list((i) => i + 3)}`],
  point: POINTS,
  'box lseg': POINT_PAIRS,
  line: ['{1,2,3}', '{0,1e308,NaN}'],
  circle: POINTS.map((point, i) => `<${point},${i}>`),
  'path polygon': [...POINT_PAIRS, circleOf(1), circleOf(2)],
  cube: ['(1,2),(3,4)', ...POINTS, `(${list((i) => i, ',', 100)})`],
  ltree: ['a.b', '', list(() => 'a', '.', 50_000), `${list(() => 'a', '.', 25_000)}.b`],
  lquery: ['z', '*', `${list(() => '*.a', '.', 5000)}.z`],
  ltxtquery: ['z', list((i) => `w${i}@*%`, '|', 2000)],
  query_int: ['1', '!1', list((i) => -i, '|', 2000)],
  'vector halfvec': ['[1,2]', '[0,0]', '[65504,-65504]', `[${list((i) => i)}]`],
  sparsevec: ['{1:1}/2', '{}/2', `{${list((i) => `${i + 1}:1`)}}/1000000000`],
};

const BY_NAME = new Map(
  Object.entries(SAMPLES).flatMap(([names, texts]) => words(names).map((name) => [name, texts])),
);

/** Returns no samples for a type that is not listed. */
export function samplesOf(type: SqlType): readonly string[] {
  const inner = type.element ?? type.subtype?.subtype ?? type.subtype;
  const listed = BY_NAME.get(catalogNameOf(type));
  if (inner === undefined || listed !== undefined) return listed ?? [];
  const all = samplesOf(inner)
    .filter((text) => text.length < 100)
    .map((text) => JSON.stringify(text));
  const [first] = all;
  if (first === undefined) return [];
  const isCounted = /^(int[48]|text|ltree|lquery|numeric)$/.test(catalogNameOf(inner));
  if (type.element !== undefined) {
    return [
      `{${first}}`,
      '{}',
      `{${all.join()}}`,
      '{NULL}',
      `{{${first}},{${first}}}`,
      `[2147483646:2147483646]={${first}}`,
      `{${list(() => first)}}`,
      ...(isCounted ? [`{${list((i) => ITEMS + 1 - i)}}`] : []),
    ];
  }
  const ranges = [...all.map((bound) => `[${bound},)`), 'empty', '(,)'];
  if (type.name !== 'multirange') return ranges;
  const many = [0, 2].map((from) =>
    list((i) => `[${4 * i + from},${4 * i + from + 1})`, ',', 5000),
  );
  return [...ranges, ...(isCounted ? many : [])].map((each) => `{${each}}`);
}
