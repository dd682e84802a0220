/** Sample values of every column type, and a table with one column for each type and one for its array type. */
const r = String.raw;

const TYPE_DEFINITIONS = `
  CREATE EXTENSION citext;
  CREATE EXTENSION cube;
  CREATE EXTENSION hstore;
  CREATE EXTENSION ltree;
  CREATE TYPE mood AS ENUM ('sad', 'so, "so"', 'très bien');
  CREATE DOMAIN positive AS numeric(8, 2) CHECK (VALUE > 0);
  CREATE DOMAIN moods AS mood[];
  CREATE TYPE address AS (street text, zip int, seen timestamptz[]);
  CREATE TYPE person AS (home address, feeling mood, age positive);
  CREATE TYPE floatrange AS RANGE (subtype = float8)`;

/** Only system catalogs have columns of these types. */
export const SYSTEM_TYPES = [
  'aclitem',
  'pg_dependencies',
  'pg_mcv_list',
  'pg_ndistinct',
  'pg_node_tree',
];

const TEXTS = ['', ' a\tb\nc\rd\u0001 ', r`\N \. \\ "q" 'q' {a,b}`, 'NULL', 'żółć 日本 🐘'];
/** The binary format of a `reg` type is the OID, and the OIDs of functions and operators differ between servers. */
const UNNAMED_OIDS = ['0', '999999'];

/** The keys are names in `pg_type`. */
const BUILT_IN: Readonly<Record<string, readonly string[]>> = {
  'bit(5)': ['00000', '10101'],
  bool: ['t', 'f'],
  box: ['(1,2),(3,4)', '(-1e300,0),(0.1,Infinity)'],
  'bpchar(4)': ['', 'a', 'żółć'],
  bytea: [r`\x`, r`\x00ff5c27220a`],
  char: ['a', '', r`\377`],
  cidr: ['10.1.0.0/16', '::/0', '2001:db8::/32'],
  circle: ['<(1,2),3>', '<(-0.1,0),0>'],
  date: ['2024-02-03', '4713-01-01 BC', '5874897-12-31', 'infinity', '-infinity'],
  daterange: ['empty', '[2024-02-03,2024-03-04]', '(,infinity]'],
  datemultirange: ['{}', '{[2024-02-03,2024-03-04),[2025-01-01,)}'],
  float4: ['NaN', '-Infinity', '-0', '1e-45', '3.4028235e38', '0.1', '16777216'],
  float8: ['NaN', 'Infinity', '-0', '5e-324', '1.7976931348623157e308', '0.30000000000000004'],
  inet: ['192.168.0.1', '10.1.2.3/8', '::ffff:1.2.3.4', '2001:db8::1/64'],
  int2: ['-32768', '32767', '0'],
  int2vector: ['1 -2 3', '7'],
  int4: ['-2147483648', '2147483647', '0'],
  int4range: ['empty', '(,)', '[-2147483648,5]'],
  int4multirange: ['{}', '{(,1),[3,5]}'],
  int8: ['-9223372036854775808', '9223372036854775807', '9007199254740993'],
  int8range: ['empty', '[9007199254740993,)'],
  int8multirange: ['{}', '{[1,2),[9007199254740993,)}'],
  interval: ['0', '-1 year 2 mons -3 days 04:05:06.789012', '-1 day -02:00', '178000000 years'],
  json: ['null', r`{"b": 1,  "a": [1.50, "\u00e9\n"], "b": 2}`, '"🐘"'],
  jsonb: ['null', r`{"b": 1e30, "aa": [1.50, "\u00e9\n\\"], "": {}}`, '"🐘"', '[]'],
  jsonpath: ['$', 'strict $.a[*] ? (@.b > 1.5 && @.c like_regex "^x")'],
  line: ['{1,-1,0}', '{0,0.1,1e100}'],
  lseg: ['[(1,2),(3,4)]', '[(-0.1,0),(0,1e-300)]'],
  macaddr: ['08:00:2b:01:02:03', 'ff:ff:ff:ff:ff:ff'],
  macaddr8: ['08:00:2b:01:02:03:04:05'],
  money: ['-92233720368547758.08', '92233720368547758.07', '0', '1234.5'],
  name: ['', 'Mixed "Case"', 'n'.repeat(63)],
  numeric: ['NaN', 'Infinity', '-Infinity', '0.000', '-1e-40', '1e100', '12345678901234567890.10'],
  'numeric(10, 3)': ['-9999999.999', '1', '0.0005'],
  numrange: ['empty', '(1.10,2.500]', '(,Infinity)'],
  nummultirange: ['{}', '{(1.10,2.5],[3,3]}'],
  oid: ['0', '4294967295'],
  oidvector: ['1 4294967295', '23'],
  path: ['[(0,0),(1,1.5)]', '((0,0),(1,1),(2,0))'],
  pg_lsn: ['0/0', 'FFFFFFFF/FFFFFFFF', '16/B374D848'],
  point: ['(1.5,-2)', '(NaN,Infinity)'],
  polygon: ['((0,0),(1,1),(2,0.5))', '((1,1))'],
  refcursor: ['', 'my cursor'],
  regclass: ['pg_class'],
  regcollation: ['"C"'],
  regconfig: ['simple'],
  regdictionary: ['simple'],
  regnamespace: ['pg_catalog'],
  regoper: UNNAMED_OIDS,
  regoperator: UNNAMED_OIDS,
  regproc: UNNAMED_OIDS,
  regprocedure: UNNAMED_OIDS,
  regrole: ['postgres'],
  regtype: ['integer', 'timestamptz[]'],
  text: TEXTS,
  tid: ['(0,1)', '(4294967295,65535)'],
  time: ['00:00', '24:00', '23:59:59.999999'],
  timestamp: [
    '2024-02-03 04:05:06.789',
    '4713-01-01 BC',
    '294276-12-31 23:59:59.999999',
    'infinity',
  ],
  'timestamp(0)': ['1999-12-31 23:59:59.6'],
  timestamptz: [
    '2024-02-03 04:05:06.000001+05:30',
    '0001-01-01 00:00+00 BC',
    '1900-01-01 00:00+00',
    '-infinity',
  ],
  timetz: ['00:00+15:59', '24:00-15:59', '12:34:56.789+05:30:15'],
  tsmultirange: ['{}', '{[2024-02-03,2024-02-04),[2025-01-01,infinity]}'],
  tsquery: ['a & !(b | c:*AB)', "'it''s' <2> ż"],
  tsrange: ['empty', '[2024-02-03 04:05,infinity)'],
  tstzmultirange: ['{}', '{(,2024-02-03 04:05+01)}'],
  tstzrange: ['empty', '(2024-02-03 04:05+01,2024-03-04 00:00+00]'],
  tsvector: ['', "a:1A,2 'it''s':16383 ż"],
  uuid: ['00000000-0000-0000-0000-000000000000', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'],
  varbit: ['', '1', '101010101'],
  varchar: TEXTS,
  'varchar(3)': ['', '日本語'],
  pg_snapshot: ['3:3:', '10:20:10,14'],
  txid_snapshot: ['3:3:', '10:20:10,14'],
  xid: ['0', '4294967295'],
  xid8: ['0', '18446744073709551615'],
  xml: ['<a b="1">x &amp; ż</a>', 'text <b/>', ''],
};

const USER_DEFINED: Readonly<Record<string, readonly string[]>> = {
  address: ['(,,)', r`("a ""b"", \\c",1,"{""2024-02-03 04:05+01"",NULL}")`, '("",0,{})'],
  citext: ['MiXed', ...TEXTS],
  cube: ['(1e300, -0.1)', '(3, 2),(1, Infinity)'],
  floatmultirange: ['{}', '{[0.1,0.2),(1e300,)}'],
  floatrange: ['empty', '[-Infinity,0.1)'],
  hstore: ['', r`a=>1, "b c"=>NULL, "\"\\"=>"", ż=>"NULL"`],
  lquery: ['*', '!a@|b*{1,2}.*{3}'],
  ltree: ['', 'Top.a_1.b'],
  ltxtquery: ['a', 'a% & !(b | c*)'],
  mood: ['sad', 'so, "so"', 'très bien'],
  moods: ['{}', '{sad,NULL}'],
  person: ['(,,)', '("(x,1,{})",sad,1.5)'],
  positive: ['0.01', '999999.99'],
};

/** Array shapes that an array of samples does not have. */
const SHAPES: Readonly<Record<string, readonly string[]>> = {
  'int4[]': ['{}', '{{1,2},{3,NULL}}', '[-2:-1]={1,2}', '[0:0][5:6]={{1,2}}', '{{{{{{1}}}}}}'],
  'text[]': ['{}', '{{"",NULL},{"NULL"," "}}'],
};

export const SAMPLED_TYPES = Object.keys({ ...BUILT_IN, ...USER_DEFINED }).map((type) =>
  type.replace(/\(.*/, ''),
);

interface SampleColumn {
  readonly name: string;
  readonly type: string;
  /** SQL expressions. */
  readonly values: readonly string[];
  readonly isBuiltIn: boolean;
}

function literal(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

function columnsOf(samples: typeof BUILT_IN, isBuiltIn: boolean): SampleColumn[] {
  return Object.entries(samples).flatMap(([key, texts]) => {
    const name = key.replace(/\W+/g, '_');
    const type = key === 'char' ? '"char"' : key;
    const values = texts.map((text) => `${literal(text)}::${type}`);
    const scalar = { name: `c_${name}`, type, values, isBuiltIn };
    if (key.endsWith('[]')) return [scalar];
    // ARRAY[] of vectors builds a two-dimensional array, so those arrays are written as literals.
    const array = key.endsWith('vector')
      ? literal(`{${texts.map((text) => `"${text}"`).join()},NULL}`)
      : `ARRAY[${values.join()}, NULL::${type}]`;
    return [scalar, { name: `a_${name}`, type: `${type}[]`, values: [array, "'{}'"], isBuiltIn }];
  });
}

export const SAMPLE_COLUMNS = [
  ...columnsOf({ ...BUILT_IN, ...SHAPES }, true),
  ...columnsOf(USER_DEFINED, false),
];

/** The rows of `insertSamples`: enough for the longest list of samples, and one with only NULLs. */
export const SAMPLE_ROWS = Math.max(...SAMPLE_COLUMNS.map(({ values }) => values.length)) + 1;

const DEFINITIONS = SAMPLE_COLUMNS.map(({ name, type }) => `${name} ${type}`);

export const CREATE_SAMPLES = `${TYPE_DEFINITIONS}; CREATE TABLE samples (id int PRIMARY KEY, ${DEFINITIONS.join()})`;

export function insertSamples(firstId: number): string {
  const rows = Array.from({ length: SAMPLE_ROWS }, (_, i) => {
    return `(${firstId + i}, ${SAMPLE_COLUMNS.map(({ values }) => values[i] ?? 'NULL').join()})`;
  });
  return `INSERT INTO samples VALUES ${rows.join()}`;
}

/** Returns an update that gives each row of `insertSamples` the values of the next row, in a cycle. */
export function rotateSamples(firstId: number): string {
  return `UPDATE samples SET ${SAMPLE_COLUMNS.map(({ name }) => `${name} = other.${name}`).join()}
          FROM samples other
          WHERE samples.id BETWEEN ${firstId} AND ${firstId + SAMPLE_ROWS - 1}
            AND other.id = ${firstId} + (samples.id - ${firstId} + 1) % ${SAMPLE_ROWS}`;
}
