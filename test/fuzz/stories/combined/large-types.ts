/** The types whose values can be large enough to be stored outside their row. All expressions are immutable. */

/** The size of a large value. */
export const LARGE_BYTES = 3000;

export interface LargeType {
  readonly name: string;
  /** The statement that creates the type. */
  readonly create?: string;
  /** A value of about `n` bytes, which differs for each `k`. Equal values have the same text. */
  readonly make: string;
  /** An integer that depends on the contents of the value `$`. An index computes it without a search path. */
  readonly size: string;
  /** Another value, which is computed from `$`. */
  readonly change: string;
  /** The default is `ordered`. With `equal`, the two servers may sort the values differently. */
  readonly comparison?: 'equal' | 'none';
  /** True if PostgreSQL compresses the large values enough for a B-tree. */
  readonly isKey?: true;
  readonly hasGin?: true;
}

const WORD = "k % 2 || repeat('x', n) || k";
const TEXT = { make: WORD, size: 'length($)', change: "$ || 'y'", isKey: true } as const;
const DOCUMENT = `'{"k": ' || k || ', "s": "' || repeat('x', n) || '"}'`;
const POINTS = "repeat('(1,2),', n / 16) || '(0,' || k || ')'";

function listOf(item: string, separator: string, itemBytes: number): string {
  return `(select string_agg(${item}, '${separator}' order by i) from generate_series(0, n / ${itemBytes}) i)`;
}

// prettier-ignore
export const LARGE_TYPES: readonly LargeType[] = [
  { name: 'text', ...TEXT },
  { name: 'varchar', ...TEXT },
  { name: 'bpchar', ...TEXT },
  { name: 'citext', create: 'create extension citext', ...TEXT },
  { name: 'bytea', isKey: true, make: `decode(${WORD}, 'escape')`, size: 'length($)', change: "$ || '\\x00'::bytea" },
  { name: 'numeric', isKey: true, make: "(k || repeat('7', n * 2))::numeric", size: '($ % 1009)::int', change: '$ + 1' },
  { name: 'varbit', make: "k::bit(32) || repeat('10', n * 4)::varbit", size: 'length($)', change: "$ || b'1'" },
  { name: 'jsonb', isKey: true, make: DOCUMENT, size: "length($ ->> 's')", change: `$ || '{"z": 1}'`, hasGin: true },
  { name: 'json', make: DOCUMENT, size: "length($ ->> 's')", change: '$::jsonb', comparison: 'none' },
  { name: 'jsonpath', make: `'$."' || ${WORD} || '"'`, size: 'length($::text)', change: "$::text || '.y'", comparison: 'none' },
  { name: 'xml', make: `'<a>' || ${WORD} || '</a>'`, size: 'length($::text)', change: '$', comparison: 'none' },
  { name: 'int[]', make: 'array_fill(100000, array[n / 3]) || k', size: 'cardinality($)', change: '$ || 1', hasGin: true },
  { name: 'text[]', isKey: true, make: "array[k::text, null, repeat('x', n)]", size: 'length(($)[3])', change: "$ || 'y'::text" },
  { name: 'tsvector', make: `'k' || k || ' ' || ${listOf("repeat('w', 40) || i", ' ', 40)}`, size: 'length($)', change: "$ || 'y'::tsvector", hasGin: true },
  // PostgreSQL keeps a tsquery in its row, which must hold three of them.
  { name: 'tsquery', make: `'k' || k || ' & ' || ${listOf("repeat('w', 130) || i", ' & ', 200)}`, size: 'numnode($)', change: '!! $', comparison: 'equal' },
  { name: 'hstore', create: 'create extension hstore', make: "hstore(array['k', k::text, 's', repeat('x', n)])", size: "length($ operator(f.->) 's')", change: "$ || hstore('z', '1')", comparison: 'equal' },
  { name: 'ltree', create: 'create extension ltree', make: "repeat(repeat('x', 49) || '.', n / 50) || k", size: 'f.nlevel($)', change: "$ || 'y'::ltree" },
  { name: 'pair', create: 'create type pair as (k int, s text)', make: "row(k, repeat('x', n))", size: 'length(($).s)', change: "row(($).k, coalesce(($).s, '') || 'y')" },
  { name: 'numrange', make: "numrange(0, (k || '.' || repeat('7', n * 2))::numeric)", size: 'scale(upper($))', change: "$ + '[-1,0]'::numrange" },
  { name: 'int4multirange', make: `'{' || ${listOf("int4range(k + i * 3, k + i * 3 + 1)::text", ',', 8)} || '}'`, size: 'upper($) - lower($)', change: "$ + '{[-2,-1)}'::int4multirange" },
  { name: 'path', make: POINTS, size: 'npoints($)', change: "$ + point '(1,1)'", comparison: 'none' },
  { name: 'polygon', make: POINTS, size: 'npoints($)', change: '$', comparison: 'none' },
];

/** Returns a constant that calls no user's function. */
export function constantOf({ make, name }: LargeType, k: number, bytes: number): string {
  const values: Record<string, number> = { k, n: bytes };
  return `(${make.replace(/'[^']*'|\w+/g, (token) => String(values[token] ?? token))})::${name}`;
}

export function sizeOf({ size }: LargeType, value: string): string {
  return `(${size.replaceAll('$', value)})`;
}

export function changed({ change, name }: LargeType, value: string): string {
  return `(${change.replaceAll('$', value)})::${name}`;
}

/** Returns the value itself if its type has equality, and otherwise its text. */
export function comparable({ comparison }: LargeType, value: string): string {
  return comparison === 'none' ? `${value}::text` : value;
}

export function sortable({ comparison }: LargeType, value: string): string {
  return comparison === undefined ? value : `${value}::text`;
}
