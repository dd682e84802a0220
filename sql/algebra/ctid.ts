/**
 * The expressions that implement the `ctid` system column. A row's `ctid` is a function of its stored key, which the
 * session computes (ctid-numbers.ts). Keys appear in these expressions as `text`, because their datums are strings.
 */
import { must } from '../../base/assert.ts';
import type { Key } from '../../base/span.ts';
import type { ScalarImpl, Volatility } from '../functions/function-types.ts';
import { mapArray } from '../types/arrays/array.ts';
import type { ArrayValue } from '../types/datum.ts';
import { TID } from '../types/modules/positions.ts';
import type { SqlType } from '../types/sql-type.ts';
import { TEXT } from '../types/sql-type.ts';
import { arrayOf } from '../types/type-registry.ts';
import type { Scalar } from './scalar.ts';

/** Tells from a statement's text whether it may use `ctid`. */
export function mentionsCtid(text: string): boolean {
  return /\bctid\b/i.test(text);
}

const CTID: ScalarImpl = ([key], ctx) => ctx.ctids.ctidOf(key as Key);
const ROW_KEY: ScalarImpl = ([key = null]) => key;

/** Returns the `ctid` of the row whose key column is `key`. */
export function ctidOf(key: Scalar): Scalar {
  return call('ctid', TID, key, CTID);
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
  return call('row key', TEXT, key, ROW_KEY, 'immutable');
}

/** Returns the key column if the expression came from `rowKeyOf`. */
export function keyUnderRowKey(scalar: Scalar): Scalar | undefined {
  return scalar.kind === 'call' && scalar.fn.impl === ROW_KEY ? scalar.args[0] : undefined;
}

/** Returns the key of the row that a `tid` value identifies. */
export function keyOfTid(tid: Scalar): Scalar {
  return call('key of ctid', TEXT, tid, ([value], { ctids }) => ctids.keyOf(value as Uint8Array));
}

/** Applies `keyOfTid` to each element of an array. */
export function keysOfTids(tids: Scalar): Scalar {
  return call('keys of ctids', must(arrayOf(TEXT)), tids, ([array], { ctids }) =>
    mapArray(array as ArrayValue, (tid) => (tid === null ? null : ctids.keyOf(tid as Uint8Array))),
  );
}

/** Returns a `tid` value unchanged, after checking that it can be ordered against the `ctid` of rows. */
export function orderedTid(tid: Scalar): Scalar {
  return call('ordered ctid', TID, tid, ([value = null], { ctids }) => {
    ctids.requireOrdered(value as Uint8Array);
    return value;
  });
}

/** Applies `orderedTid` to each element of an array. */
export function orderedTids(tids: Scalar): Scalar {
  return call('ordered ctids', tids.type, tids, ([array = null], { ctids }) => {
    for (const tid of (array as ArrayValue).elements)
      if (tid !== null) ctids.requireOrdered(tid as Uint8Array);
    return array;
  });
}

function call(
  name: string,
  type: SqlType,
  arg: Scalar,
  impl: ScalarImpl,
  volatility: Volatility = 'stable',
): Scalar {
  const signature = { argTypes: [arg.type], resultType: type };
  const fn = { name, ...signature, isStrict: true, volatility, impl };
  return { kind: 'call', type, fn, args: [arg] };
}
