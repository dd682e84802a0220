/**
 * The expressions that implement the `ctid` system column. A row's `ctid` is a function of its stored key, which the
 * session computes (ctid-numbers.ts). Keys appear in these expressions as `text`, because their datums are strings.
 */
import { must } from '../../base/assert.ts';
import type { Key } from '../../base/span.ts';
import type { ScalarImpl } from '../functions/function-types.ts';
import { mapArray } from '../types/arrays/array.ts';
import type { ArrayValue } from '../types/datum.ts';
import { TID, tidParts } from '../types/modules/positions.ts';
import { TEXT, BOOL } from '../types/sql-type.ts';
import { arrayOf } from '../types/type-registry.ts';
import type { Scalar } from './scalar.ts';
import { sessionCall } from './session-call.ts';

/**
 * Contains all values that sessions assign. Offsets start at 1: PostgreSQL treats 0 as invalid, and some clients read
 * them as `int2`. Low block numbers are never used, so that a handwritten value such as `(0,1)` is unknown.
 */
export const CTID_BLOCKS = { first: 2 ** 20, end: 2 ** 31 - 1, offsets: 32_767 } as const;

/** Tells from a statement's text whether it may use `ctid`. */
export function mentionsCtid(text: string): boolean {
  return /\bctid\b/i.test(text);
}

const CTID: ScalarImpl = ([key], ctx) => ctx.ctids.ctidOf(key as Key);
const ROW_KEY: ScalarImpl = ([key = null]) => key;

/** Returns the `ctid` of the row whose key column is `key`. */
export function ctidOf(key: Scalar): Scalar {
  return sessionCall('ctid', TID, key, CTID);
}

/** Returns the key column if the expression is a row's `ctid`. */
export function keyUnderCtid(scalar: Scalar): Scalar | undefined {
  return scalar.kind === 'call' && scalar.fn.impl === CTID ? scalar.args[0] : undefined;
}

export function isCtid(scalar: Scalar): boolean {
  return keyUnderCtid(scalar) !== undefined;
}

/** Returns a key column in the form in which it can be compared. */
export function rowKeyOf(key: Scalar): Scalar {
  return sessionCall('row key', TEXT, key, ROW_KEY, 'immutable');
}

/** Returns the key column if the expression came from `rowKeyOf`. */
export function keyUnderRowKey(scalar: Scalar): Scalar | undefined {
  return scalar.kind === 'call' && scalar.fn.impl === ROW_KEY ? scalar.args[0] : undefined;
}

/** Returns the key of the row that a `tid` value identifies. */
export function keyOfTid(tid: Scalar): Scalar {
  return sessionCall('key of ctid', TEXT, tid, ([value], { ctids }) =>
    ctids.keyOf(value as Uint8Array),
  );
}

/** Applies `keyOfTid` to each element of an array. */
export function keysOfTids(tids: Scalar): Scalar {
  return sessionCall('keys of ctids', must(arrayOf(TEXT)), tids, ([array], { ctids }) =>
    mapArray(array as ArrayValue, (tid) => (tid === null ? null : ctids.keyOf(tid as Uint8Array))),
  );
}

/** Returns a `tid` value unchanged, after checking that it can be ordered against the `ctid` of rows. */
export function orderedTid(tid: Scalar): Scalar {
  return sessionCall('ordered ctid', TID, tid, ([value = null], { ctids }) => {
    ctids.requireOrdered(value as Uint8Array);
    return value;
  });
}

/** Applies `orderedTid` to each element of an array. */
export function orderedTids(tids: Scalar): Scalar {
  return sessionCall('ordered ctids', tids.type, tids, ([array = null], { ctids }) => {
    for (const tid of (array as ArrayValue).elements)
      if (tid !== null) ctids.requireOrdered(tid as Uint8Array);
    return array;
  });
}

/** PostgreSQL has at most this many rows in a block, so a bound with a higher offset means the end of its block. */
const BLOCK_ROWS_MAX = 291;

/**
 * Decides `ctid <symbol> bound` for all rows if the bound lies between two blocks, and otherwise returns undefined. All
 * rows count as lying in block 0. Adjacent ranges then cover each row once, in any session and at any snapshot.
 */
function compareWithBlockBound(symbol: string, bound: Uint8Array): boolean | undefined {
  const { block, offset } = tidParts(bound);
  if (
    block >= CTID_BLOCKS.first &&
    block < CTID_BLOCKS.end &&
    offset > 0 &&
    offset <= CTID_BLOCKS.offsets
  )
    return undefined;
  const rowsBefore = symbol === '>=' || symbol === '<' ? offset - 1 : offset;
  if (rowsBefore > 0 && rowsBefore < BLOCK_ROWS_MAX) return undefined;
  const isBeforeRows = block === 0 && rowsBefore <= 0;
  return isBeforeRows === symbol.startsWith('>');
}

/** Returns `ctid <symbol> bound` for the row whose key column is `key`. `symbol` is an inequality. */
export function ctidInRange(key: Scalar, symbol: string, bound: Scalar): Scalar {
  return sessionCall(`ctid ${symbol}`, BOOL, [key, bound], ([row, value], { ctids }) => {
    const tid = value as Uint8Array;
    const ofAll = compareWithBlockBound(symbol, tid);
    if (ofAll !== undefined) return ofAll;
    ctids.requireOrdered(tid);
    const order = Buffer.compare(ctids.ctidOf(row as Key), tid);
    return order === 0 ? symbol.endsWith('=') : order > 0 === symbol.startsWith('>');
  });
}

/** Returns a condition that is false if no row can satisfy `ctidInRange`. It spares an empty range its scan. */
export function rangeMayHaveRows(symbol: string, bound: Scalar): Scalar {
  return sessionCall(
    `any ctid ${symbol}`,
    BOOL,
    bound,
    ([tid]) => compareWithBlockBound(symbol, tid as Uint8Array) ?? true,
  );
}
