/**
 * Guards calls of functions, operators and casts against heap exhaustion. A call cannot yield or spill, so before it
 * runs, the guard checks that the heap can hold the size of its arguments times a factor for temporary data. Calls on
 * fixed-size types are not guarded. The same product counts as the call's work (work-budget.ts).
 */
import { requireHeap } from '../errors/out-of-memory.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import type {
  BinaryImpl,
  BinaryOperator,
  ResolvedFunction,
  ResolvedSetFunction,
  UnaryOperator,
} from '../functions/function-types.ts';
import type { Datum } from '../types/datum.ts';
import { datumBytes, isVariableSize } from '../types/datum-size.ts';
import type { SqlType } from '../types/sql-type.ts';
import { COMPARISONS } from '../types/comparisons.ts';
import { noteBytes } from '../../base/work-budget.ts';
import { threshold } from '../../base/thresholds.ts';

/** Values smaller than this are not checked. */
export const LARGE_BYTES = threshold('large-values.LARGE_BYTES', 8 << 10, 16);
/** The factor for text search and formatting functions, which create objects for each token. */
const TOKENIZING_FACTOR = 200;

/**
 * Temporary bytes needed per byte of arguments, by function or operator. 0 means that the call does not read its
 * arguments in full.
 */
const FACTORS: ReadonlyMap<string, number> = new Map(
  (
    [
      [
        0,
        'array_length array_lower array_upper array_ndims array_dims cardinality pg_typeof num_nulls num_nonnulls',
      ],
      [0, 'jsonb_typeof jsonb_array_length unnest generate_subscripts get_byte get_bit'],
      [
        1,
        'length char_length character_length octet_length bit_length ascii starts_with strpos position',
      ],
      [
        2,
        'crc32 crc32c casefold unicode_assigned array_reverse array_shuffle array_sample array_sort',
      ],
      [1, 'substr substring left right btrim ltrim rtrim split_part repeat lpad rpad array row'],
      [2, '|| ~~ !~~ ~ !~ ~* !~* like_escape upper lower concat concat_ws overlay set_config'],
      [
        2,
        'md5 sha224 sha256 sha384 sha512 digest hmac hashtext array_append array_prepend array_cat',
      ],
      [
        4,
        '~~* !~~* replace reverse translate format encode decode convert_to convert_from quote_literal',
      ],
      [
        4,
        'regexp_like regexp_count regexp_instr regexp_substr regexp_match regexp_matches regexp_replace',
      ],
      [4, 'regexp_split_to_array regexp_split_to_table string_to_table'],
      [4, 'pg_logical_emit_message'],
      [8, '-> ->> #> #>> to_json to_jsonb json_build_object jsonb_build_object row_to_json'],
      [8, 'JSON_OBJECT JSON_ARRAY JSON_SCALAR'],
      [
        TOKENIZING_FACTOR,
        'to_char to_number to_date to_timestamp to_tsvector to_tsquery plainto_tsquery phraseto_tsquery',
      ],
      [TOKENIZING_FACTOR, 'websearch_to_tsquery ts_headline ts_debug ts_parse'],
    ] as const
  ).flatMap(([factor, names]) => names.split(' ').map((name) => [name, factor] as const)),
);
/** The internal calls that read, write or test part of an array, row or jsonb value, or that check a domain. */
const PART_ACCESS = /^((jsonb )?subscript$|(field|write|row|checked) )/;
/** Calls that read a jsonb value in place. They check the heap themselves for the nodes that they keep. */
const JSONB_READS =
  /^(->|#>|@>|<@|@\?|@@|\?[|&]?|IS_JSON|JSON_(EXISTS|VALUE|QUERY|TABLE)|jsonb_(path_.*|exists.*|contain.*|extract_path|array_elements|each))$/;
/** Calls that produce one row at a time. The `json` parser and the record reader check the heap themselves. */
const JSON_SETS = /^jsonb?_(array_elements|each|object_keys|(to|populate)_recordset)/;
/** For those calls, and for casts of JSON from and to text. */
const JSON_FACTOR = 4;
/** The default factor. One byte of text can become an array element or a JSON node. */
const TEXT_FACTOR = 48;
/** The default factor for arrays and rows, whose size already includes the overhead of their elements. */
const ARRAY_FACTOR = 8;
export const CAST_FACTOR = 24;
/** The factor for casts among the string types and `bytea`, which only copy the value. */
const COPY_FACTOR = 2;
const STRING_TYPES: ReadonlySet<string> = new Set(['text', 'varchar', 'bpchar', 'bytea']);

export function mayBeLarge(type: SqlType): boolean {
  // A numeric has at most 150,000 digits, and its arithmetic is too frequent for a guard.
  return isVariableSize(type) && type.name !== 'numeric';
}

export function factorOf(name: string, types: readonly SqlType[]): number {
  const large = types.filter(mayBeLarge);
  if (large.length === 0 || PART_ACCESS.test(name) || COMPARISONS.has(name)) return 0;
  if (types[0]?.name === 'jsonb' && JSONB_READS.test(name)) return COPY_FACTOR;
  if (JSON_SETS.test(name)) return JSON_FACTOR;
  // `jsonb || jsonb` decodes both values, so the small factor of `||` does not apply.
  const known = name === '||' && large[0]?.name === 'jsonb' ? undefined : FACTORS.get(name);
  const areLists = large.every(({ element, fields }) => (element ?? fields) !== undefined);
  return known ?? (areLists ? ARRAY_FACTOR : TEXT_FACTOR);
}

export function sumOfBytes(values: readonly Datum[]): number {
  let bytes = 0;
  for (const value of values) bytes += datumBytes(value);
  return bytes;
}

function reserve(argumentBytes: number, factor: number): number {
  noteBytes(argumentBytes, factor);
  if (argumentBytes >= LARGE_BYTES.value) requireHeap(argumentBytes * factor);
  return argumentBytes;
}

function checked(result: Datum, argumentBytes: number): Datum {
  const bytes = datumBytes(result);
  if (bytes >= LARGE_BYTES.value && bytes > argumentBytes) {
    // The result may be small now, as a rope or an array of one repeated element, but needs its full size once it is
    // read.
    noteBytes(bytes);
    requireHeap(bytes);
  }
  const isSmallPart = argumentBytes >= LARGE_BYTES.value && bytes * 4 < argumentBytes;
  // A V8 substring keeps the whole original string alive. Concatenating and slicing forces a copy.
  return isSmallPart && typeof result === 'string' ? ` ${result}`.slice(1) : result;
}

export function guardedCall({
  name,
  argTypes,
  impl,
  routine,
}: ResolvedFunction): ResolvedFunction['impl'] {
  // A user-defined routine needs no guard, because its own statements are guarded.
  const factor = routine === undefined ? factorOf(name, argTypes) : 0;
  if (factor === 0) return impl;
  return (values, ctx) => {
    const bytes = reserve(sumOfBytes(values), factor);
    return checked(impl(values, ctx), bytes);
  };
}

export function guardedRows(fn: ResolvedSetFunction): ResolvedSetFunction['rows'] {
  const factor = fn.routine === undefined ? factorOf(fn.name, fn.argTypes) : 0;
  return (values, ctx) => {
    if (factor > 0) reserve(sumOfBytes(values), factor);
    return fn.rows(values, ctx);
  };
}

export function guardedBinary({ symbol, leftType, rightType, impl }: BinaryOperator): BinaryImpl {
  return guardedPair(impl, factorOf(symbol, [leftType, rightType]));
}

export function guardedPair(impl: BinaryImpl, factor: number): BinaryImpl {
  if (factor === 0) return impl;
  return (left, right, ctx) => {
    const bytes = reserve(datumBytes(left) + datumBytes(right), factor);
    return checked(impl(left, right, ctx), bytes);
  };
}

/** The third argument is undefined if the call omits it. */
type TernaryImpl = (a: Datum, b: Datum, c: Datum | undefined, ctx: EvalContext) => Datum;

export function guardedTriple(impl: TernaryImpl, factor: number): TernaryImpl {
  if (factor === 0) return impl;
  return (a, b, c, ctx) => {
    const bytes = reserve(
      datumBytes(a) + datumBytes(b) + (c === undefined ? 0 : datumBytes(c)),
      factor,
    );
    return checked(impl(a, b, c, ctx), bytes);
  };
}

export function guardedUnary({ symbol, argType, impl }: UnaryOperator): UnaryOperator['impl'] {
  return guarded(impl, factorOf(symbol, [argType]));
}

export function guardedCast<Context>(
  apply: (value: Datum, ctx: Context) => Datum,
  from: SqlType,
  to: SqlType,
): (value: Datum, ctx: Context) => Datum {
  if (STRING_TYPES.has(from.name) && STRING_TYPES.has(to.name)) return guarded(apply, COPY_FACTOR);
  if (isJsonOrString(from) && isJsonOrString(to)) return guarded(apply, JSON_FACTOR);
  return guarded(apply, Math.min(factorOf('', [from]), CAST_FACTOR));
}

function isJsonOrString({ name }: SqlType): boolean {
  return name === 'json' || name === 'jsonb' || STRING_TYPES.has(name);
}

export function guarded<Context>(
  apply: (value: Datum, ctx: Context) => Datum,
  factor: number,
): (value: Datum, ctx: Context) => Datum {
  if (factor === 0) return apply;
  return (value, ctx) => {
    const bytes = reserve(datumBytes(value), factor);
    return checked(apply(value, ctx), bytes);
  };
}
