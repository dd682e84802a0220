/**
 * Derives the index that would serve a scan's conditions and order. The access path code decides which conditions an
 * index can serve: it is asked about a copy of the table that has the index.
 */
import { must } from '../../base/assert.ts';
import { withoutLosslessCasts } from '../algebra/lossless-casts.ts';
import type { ScanRel, SortKeyRel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { routinesCalledBy, someScalar } from '../algebra/walk.ts';
import type { IndexColumn, IndexDescriptor } from '../catalog/descriptors.ts';
import { indexedType } from '../catalog/tables/index-classes.ts';
import type { SuggestedIndex, SuggestedKey } from '../catalog/tables/suggested-index.ts';
import { ascendingKey, keyExpression, suggestIndex } from '../catalog/tables/suggested-index.ts';
import { isComparable } from '../types/compare.ts';
import { TSVECTOR } from '../types/modules/text-search.ts';
import { TEXT, isArrayType } from '../types/sql-type.ts';
import { idOf, isBounded, pathByIndex } from './access-path.ts';
import { isSingle } from './index-conditions.ts';
import { chooseInverted } from './inverted-path.ts';
import { distinctIn } from './estimate.ts';
import { keyCollation, naturalCollation } from '../catalog/tables/key-collations.ts';

/** Immutable functions from text to text that applications commonly search by. */
const KEY_FUNCTIONS: ReadonlySet<string> = new Set(['lower', 'upper', 'btrim', 'md5', 'reverse']);
/** Further equality columns seldom narrow a search enough to pay for a wider index. */
const EQUAL_KEYS_MAX = 3;
const ORDER_KEYS_MAX = 4;

/** The keys that some conditions restrict, by the kind of restriction. */
export interface RestrictedKeys {
  /** Keys that are compared with one value. Those with the most distinct values come first. */
  readonly equal: readonly SuggestedKey[];
  /** Boolean columns, and keys that are tested for NULL. They often match most rows. */
  readonly flags: readonly SuggestedKey[];
  /** Keys that are compared with a list of values. */
  readonly listed: readonly SuggestedKey[];
  /** Keys with bounds. Those with two bounds come first. */
  readonly ranges: readonly SuggestedKey[];
}

/** Returns a scan of the table as if it had these indexes. They come last in its list of indexes. */
export function withIndexes(scan: ScanRel, indexes: readonly SuggestedIndex[]): ScanRel {
  const { table } = scan;
  const columnOf = (key: SuggestedKey): IndexColumn => {
    const { columnId, calls, isDescending, isNullsFirst } = key;
    const collation = keyCollation(naturalCollation(table, indexedType(table, key)), {});
    if (calls.length === 0) return { columnId, isDescending, isNullsFirst, collation };
    const expression = { sql: must(keyExpression(table, key)), type: TEXT };
    return { columnId: 0, isDescending, isNullsFirst, expression, collation };
  };
  const made = indexes.map(({ lastIndexId, method, keys }, i): IndexDescriptor => {
    const columns = keys.map(columnOf);
    const index = { id: lastIndexId + 1 + i, name: '', isUnique: false, isConstraint: false };
    return method === 'gin'
      ? { ...index, columns, method, isInverted: true }
      : { ...index, columns };
  });
  return { ...scan, table: { ...table, indexes: [...table.indexes, ...made] } };
}

export function restrictedKeys(scan: ScanRel, conjuncts: readonly Scalar[]): RestrictedKeys {
  const equal: SuggestedKey[] = [];
  const flags: SuggestedKey[] = [];
  const listed: SuggestedKey[] = [];
  const ranges: SuggestedKey[] = [];
  for (const key of keysIn(scan, conjuncts)) {
    if (!isIndexable(scan, key, 'btree')) continue;
    const indexed = withIndexes(scan, [suggestIndex(scan.table, [key])]);
    const path = pathByIndex(indexed, must(indexed.table.indexes.at(-1)), conjuncts);
    if (path === undefined || !isBounded(path)) continue;
    const [part] = path.equal;
    if (part === undefined || path.branches !== undefined) {
      if (path.low !== undefined && path.high !== undefined) ranges.unshift(key);
      else ranges.push(key);
    } else if (!isSingle(part)) listed.push(key);
    else if ((part.values[0]?.type.name ?? 'bool') === 'bool') flags.push(key);
    else equal.push(key);
  }
  const distinct = (key: SuggestedKey): number => distinctIn(scan, [idOf(scan, key)]) ?? 0;
  return { equal: equal.sort((a, b) => distinct(b) - distinct(a)), flags, listed, ranges };
}

/** Returns the index with the equality keys first, and then one range. */
export function filterIndex(scan: ScanRel, keys: RestrictedKeys): SuggestedIndex | undefined {
  const equal = [...keys.equal, ...keys.listed, ...keys.flags].slice(0, EQUAL_KEYS_MAX);
  const all = [...equal, ...keys.ranges.slice(0, 1)];
  return all.length === 0 ? undefined : suggestIndex(scan.table, all);
}

/** Returns the index with the keys that have one value first, and then the sort keys. */
export function orderIndex(
  scan: ScanRel,
  keys: RestrictedKeys,
  order: readonly SortKeyRel[],
): SuggestedIndex | undefined {
  const all = [...keys.equal, ...keys.flags].slice(0, EQUAL_KEYS_MAX);
  for (const { expr, isDescending, isNullsFirst } of order.slice(0, ORDER_KEYS_MAX)) {
    const key = keyOf(scan, expr);
    if (key === undefined || !isIndexable(scan, key, 'btree')) return undefined;
    if (!all.some((each) => nameOf(each) === nameOf(key)))
      all.push({ ...key, isDescending, isNullsFirst });
  }
  return suggestIndex(scan.table, all);
}

/** Returns an inverted index that serves one of the conditions, such as `tags @> $1`. */
export function invertedIndex(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
): SuggestedIndex | undefined {
  if (chooseInverted(scan, conjuncts) !== undefined) return undefined;
  return keysIn(scan, conjuncts)
    .filter((key) => isIndexable(scan, key, 'gin'))
    .map((key) => suggestIndex(scan.table, [key], 'gin'))
    .find((index) => chooseInverted(withIndexes(scan, [index]), conjuncts) !== undefined);
}

/** Returns the columns of the scan that the conditions mention, and the supported functions of them. */
function keysIn(scan: ScanRel, conjuncts: readonly Scalar[]): readonly SuggestedKey[] {
  const keys = new Map<string, SuggestedKey>();
  for (const conjunct of conjuncts) {
    someScalar(conjunct, (part) => {
      const key = keyOf(scan, part);
      if (key !== undefined) keys.set(nameOf(key), key);
      return false;
    });
  }
  return [...keys.values()];
}

function nameOf({ columnId, calls }: SuggestedKey): string {
  return `${columnId} ${calls.join(' ')}`;
}

function keyOf(scan: ScanRel, scalar: Scalar): SuggestedKey | undefined {
  if (scalar.kind === 'column') {
    const column = scan.table.columns[scan.columns.findIndex(({ id }) => id === scalar.id)];
    return column === undefined || column.isHidden ? undefined : ascendingKey(column.id);
  }
  const bare = withoutLosslessCasts(scalar);
  if (bare !== scalar) return keyOf(scan, bare);
  if (scalar.kind !== 'call' || !KEY_FUNCTIONS.has(scalar.fn.name)) return undefined;
  const [only, ...others] = scalar.args;
  if (only === undefined || others.length > 0 || scalar.type.name !== 'text') return undefined;
  const inner = routinesCalledBy(scalar).length === 0 ? keyOf(scan, only) : undefined;
  return inner && ascendingKey(inner.columnId, [...inner.calls, scalar.fn.name]);
}

/** Checks whether CREATE INDEX accepts the key without an operator class. */
function isIndexable(
  { table }: ScanRel,
  key: SuggestedKey,
  method: SuggestedIndex['method'],
): boolean {
  if (key.calls.length > 0) return method === 'btree';
  const type = indexedType(table, key);
  if (method === 'btree') return isComparable(type);
  if (isArrayType(type)) return isComparable(type);
  return type.name === 'jsonb' || type.oid === TSVECTOR.oid;
}
