/**
 * The serialized form of a read filter (TXN-20), and its evaluation at a leader. A filter describes the stored columns
 * that it tests, so the leader needs no catalog. The layout is:
 *
 *   format, fragment format, the `FilterShape` as JSON, the parameters as a row, the cutoff as a row
 *
 * Expressions are encoded as in plan fragments. Increment `FORMAT` on any change to the layout or to `FilterShape`.
 */
import { must } from '../../../base/assert.ts';
import { ByteReader, ByteWriter, asBuffer } from '../../../base/bytes.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Key } from '../../../base/span.ts';
import { lastSpentSteps, spend, withinBudget } from '../../../base/work-budget.ts';
import { ROW_END } from '../../../base/kv/keyspace.ts';
import type { FilterBudget, FilterDecoder, RowMatcher } from '../../../base/kv/read-filter.ts';
import type { SortKeyRel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { termCount } from '../../algebra/walk.ts';
import { RowEnv } from '../../compile/row-env.ts';
import { frameOf } from '../../compile/frame.ts';
import { internalError } from '../../errors/sql-error.ts';
import { compareKeys } from '../../exec/key-order.ts';
import { readRow, writeRow } from '../../exec/spill/datum-codec.ts';
import { IndexCodec } from '../../exec/tables/table-codec.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import type { KeyColumn } from '../../rowcodec/row-key.ts';
import { compileKeyDecoder } from '../../rowcodec/row-key.ts';
import type { RowDecoder } from '../../rowcodec/row-value.ts';
import { compileRawDecoder, compileRowDecoder } from '../../rowcodec/row-value.ts';
import { sortOrderFor } from '../../types/compare.ts';
import { datumBytes } from '../../types/datum-size.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { jsonReplacer } from '../../compile/scalar-codec.ts';
import { FRAGMENT_FORMAT } from '../fragments/fragment-codec.ts';
import { compileSortKeys } from '../build/sort-keys.ts';
import { EXCLUSION, decodeExclusion } from './exclusion-codec.ts';
import { COPIED_BYTES_PER_STEP, checkedBytes, compared, meteredReviver } from './filter-work.ts';
import type { ValueReader } from '../../../base/kv/read-filter.ts';
import { lazy } from '../../../base/lazy.ts';
import { contentUsesOf } from '../../algebra/content-uses.ts';
import { contentReaderFor } from '../../rowcodec/row-value-read.ts';
import { UnfetchedValue, hasUnfetched } from '../../types/unfetched-value.ts';
import { threshold } from '../../../base/thresholds.ts';

const FORMAT = 1;
const READ_FILTER_BYTES_MAX = threshold('filter-codec.READ_FILTER_BYTES_MAX', 16 << 10, 64);
const CACHED_SHAPES_MAX = threshold('filter-codec.CACHED_SHAPES_MAX', 256, 1);
/** The steps (work-budget.ts) that testing one row may take. */
const ROW_STEPS_MAX = threshold('filter-codec.ROW_STEPS_MAX', 60_000, 4);
/** The bytes of a filter that cost one step to decode. They are charged even if the shape is cached. */
const DECODED_BYTES_PER_STEP = 2;

/** The part of a filter that is the same for every execution of a scan. Column ids in expressions are slots. */
export interface FilterShape {
  /** Key prefix of the table's primary index. */
  readonly prefix: string;
  /** Ids of the columns that the statement uses, in ascending order. */
  readonly used: readonly number[];
  /** Set if the statement uses only the columns that the filter tests, or only those of the primary key. */
  readonly isCount?: true;
  /** The leading primary key columns, up to the last one that is tested. A slot of -1 skips a column. */
  readonly keyColumns: readonly (KeyColumn & { readonly slot: number })[];
  /** The tested columns that are stored in the row's value. `missingAt` is the parameter with `ValueColumn.missing`. */
  readonly valueColumns: readonly {
    readonly id: number;
    readonly type: SqlType;
    readonly slot: number;
    readonly missingAt: number | undefined;
  }[];
  readonly conditions: readonly Scalar[];
  /** The sort keys that the cutoff refers to. */
  readonly order: readonly SortKeyRel[];
  /** Set for SKIP LOCKED, where other workers take the rows that tie with the cutoff. */
  readonly excludesTies?: boolean;
  /** Set only inside the filter of an exclusion constraint, which compares these values (exclusion-codec.ts). */
  readonly operands?: readonly Scalar[];
}

/** Serializes a shape or a part of one. Throws `SqlError` if another node could not decode it. */
export function shapeText(shape: unknown): string {
  return JSON.stringify(shape, jsonReplacer);
}

const out = new ByteWriter(1024);

/** `cutoff` has a value for each sort key of the shape, or is empty. Returns undefined if the filter is too large. */
export function encodeFilter(shape: string, parameters: Row, cutoff: Row): Buffer | undefined {
  let size = 0;
  for (const datum of parameters) size += datumBytes(datum);
  for (const datum of cutoff) size += datumBytes(datum);
  // Sizes in memory exceed encoded sizes. This check only avoids encoding a huge value.
  if (size > 16 * READ_FILTER_BYTES_MAX.value || shape.length > READ_FILTER_BYTES_MAX.value)
    return undefined;
  out.reset();
  out.u8(FORMAT);
  out.u8(FRAGMENT_FORMAT);
  out.text(shape);
  writeRow(out, parameters);
  writeRow(out, cutoff);
  return out.length > READ_FILTER_BYTES_MAX.value ? undefined : out.copy();
}

type Instantiate = (
  parameters: Row,
  cutoff: Row,
  budget: FilterBudget,
  read: ValueReader | undefined,
  accepts: ((operands: Row) => boolean) | undefined,
) => RowMatcher;

/**
 * Returns a decoder with its own cache of compiled shapes. `ctx` must throw on any use of a setting, because the
 * reader's settings are unknown. Some immutable casts use one: the text of a point depends on `extra_float_digits`.
 */
export function filterDecoder(ctx: EvalContext): FilterDecoder {
  const compiled = new Map<string, Instantiate>();
  const decode = (
    bytes: Uint8Array,
    budget: FilterBudget,
    read?: ValueReader,
    accepts?: (operands: Row) => boolean,
  ): RowMatcher | undefined => {
    budget.stepsLeft -= bytes.length / DECODED_BYTES_PER_STEP;
    if (budget.stepsLeft <= 0) return undefined;
    const reader = new ByteReader(bytes);
    const format = reader.u8();
    if ((format !== FORMAT && format !== EXCLUSION) || reader.u8() !== FRAGMENT_FORMAT)
      return undefined;
    if (format === EXCLUSION)
      return decodeExclusion(reader, budget, (inner, test) => decode(inner, budget, read, test));
    const text = reader.text();
    let instantiate = compiled.get(text);
    if (instantiate === undefined) {
      instantiate = compileShape(JSON.parse(text, meteredReviver) as FilterShape, ctx);
      if (compiled.size >= CACHED_SHAPES_MAX.value) compiled.clear();
      compiled.set(text, instantiate);
    }
    return instantiate(readRow(reader), readRow(reader), budget, read, accepts);
  };
  return decode;
}

function compileShape(shape: FilterShape, ctx: EvalContext): Instantiate {
  const { prefix, keyColumns, valueColumns, order } = shape;
  const keySlots = keyColumns.map(({ slot }) => slot);
  const valueSlots = valueColumns.map(({ slot }) => slot);
  const width = Math.max(-1, ...keySlots, ...valueSlots) + 1;
  const blank = new Array<Datum>(width).fill(null);
  const env = new RowEnv([...blank.keys()], undefined, () => {
    throw internalError('a read filter cannot contain a subquery');
  });
  const conditions = shape.conditions.map((condition) => env.compile(condition));
  const sortKeys = compileSortKeys(
    order.map((key) => ({ ...key, expr: compared(key.expr) })),
    env,
  );
  const operands = (shape.operands ?? []).map((operand) => env.compile(operand));
  const scalars = [
    ...shape.conditions,
    ...(shape.operands ?? []),
    ...order.map(({ expr }) => expr),
  ];
  const terms = scalars.reduce((sum, scalar) => sum + termCount(scalar), 0);
  const compares = lazy(() => contentUsesOf(scalars));
  const decodeKey = compileKeyDecoder(keyColumns, keySlots);
  const usedOf = compileRawDecoder(shape.used);
  const decoderFor = (parameters: Row): RowDecoder => {
    const stored = valueColumns.map(({ id, type, missingAt }) => ({
      id,
      type,
      missing: missingAt === undefined ? null : (parameters[missingAt] ?? null),
    }));
    return compileRowDecoder(stored, valueSlots);
  };
  const hasMissing = valueColumns.some(({ missingAt }) => missingAt !== undefined);
  const sharedDecoder = hasMissing ? undefined : decoderFor([]);
  return (parameters, cutoff, budget, read, accepts) => {
    const frame = frameOf(ctx, parameters);
    const decodeValue = sharedDecoder ?? decoderFor(parameters);
    const keys = cutoff.length === 0 ? [] : sortKeys.map((key) => key(frame));
    const last = order.map(({ expr }, i) => sortOrderFor(expr.type).keyOf(cutoff[i] ?? null));
    const isWithinCutoff = (row: Row): boolean => {
      const values = keys.map(({ evaluate }) => evaluate(row));
      const place = compareKeys(keys, values, last);
      // A row that ties with the last one could have been returned in its place.
      return place < 0 || (place === 0 && shape.excludesTies !== true);
    };
    let isChecked = false;
    const holds = (key: Key, value: Uint8Array): boolean | undefined => {
      if (!isChecked) for (const datum of [...parameters, ...cutoff]) checkedBytes(datum);
      isChecked = true;
      spend(terms + (key.length + value.length) / COPIED_BYTES_PER_STEP);
      const row = blank.slice();
      if (keyColumns.length > 0) decodeKey(key, prefix.length, row);
      if (valueColumns.length > 0) decodeValue(value, row, 0, value.length, key);
      const isWhole = !hasUnfetched(row);
      for (let i = 0; !isWhole && i < valueColumns.length; i++) {
        const { slot, type } = must(valueColumns[i]);
        const datum: unknown = row[slot];
        if (!(datum instanceof UnfetchedValue) || !compares().has(slot)) continue;
        const { reference } = datum;
        spend(reference.size / COPIED_BYTES_PER_STEP);
        const content = read?.(reference);
        if (content === undefined) return undefined;
        row[slot] = contentReaderFor(type)(asBuffer(content), reference.kind);
      }
      for (let i = 0; i < row.length; i++) {
        const datum = row[i] ?? null;
        if (isWhole || !(datum instanceof UnfetchedValue))
          spend(checkedBytes(datum) / COPIED_BYTES_PER_STEP);
      }
      for (let i = 0; i < conditions.length; i++)
        if (conditions[i]?.(row, frame) !== true) return false;
      if (accepts !== undefined) return accepts(operands.map((operand) => operand(row, frame)));
      return keys.length === 0 || isWithinCutoff(row);
    };
    return {
      isCount: shape.isCount === true && accepts === undefined,
      matchesAll: conditions.length === 0 && accepts === undefined,
      rowKeyOf: (key, value) => {
        if (key.startsWith(prefix)) return key;
        return (prefix + IndexCodec.primaryPieces({ key, value }) + ROW_END) as Key;
      },
      matches: (key, value) => {
        if (budget.stepsLeft <= 0) return undefined;
        try {
          return withinBudget(holds, key, value, Math.min(budget.stepsLeft, ROW_STEPS_MAX.value));
        } finally {
          budget.stepsLeft -= lastSpentSteps();
        }
      },
      hasSameColumns: (before, after) => {
        const some = usedOf(before);
        const others = usedOf(after);
        if (isBroken('TXN-20 used column')) some.pop();
        return some.every((entry, i) => entry === others[i]);
      },
    };
  };
}
