/**
 * The state of a sequence, the numbers that follow it, and its row in the catalog:
 *
 *   <1 if it has been called, else 0><last number>[ <id of the taking>[ <node that keeps a reserve>]]
 *
 * Who does not know of reserves (sequence-reserves.ts) reads two fields, and goes on behind the reserve.
 */
import type { NodeId } from '../../src/base/ids.ts';
import type { SequenceDescriptor, SequenceValue } from '../catalog/descriptors.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';

export interface State extends SequenceValue {
  /** Of the taking that left it so; undefined: it was set. */
  readonly takeId: string | undefined;
  /** `last` is the end of a reserve, and this node knows how much of it is used. */
  readonly keeper?: NodeId | undefined;
}

/** Up to `count`; fewer at the end of the sequence. */
export function numbersAfter(
  { increment, min, max, cycles }: SequenceDescriptor,
  state: SequenceValue,
  count: number,
): bigint[] {
  const values: bigint[] = [];
  let { last, isCalled } = state;
  while (values.length < count) {
    let next = isCalled ? last + increment : last;
    if (next > max || next < min) {
      if (!cycles) break;
      next = increment > 0n ? min : max;
    }
    values.push(next);
    last = next;
    isCalled = true;
  }
  return values;
}

export function exhausted({ name, increment, min, max }: SequenceDescriptor): SqlError {
  const [end, bound] = increment > 0n ? ['maximum', max] : ['minimum', min];
  return new SqlError(
    SQLSTATE.SEQUENCE_GENERATOR_LIMIT_EXCEEDED,
    `nextval: reached ${end} value of sequence "${name}" (${bound})`,
  );
}

export function encodeState({ last, isCalled, takeId, keeper }: State): Uint8Array {
  const fields = [`${isCalled ? '1' : '0'}${last}`, takeId, keeper];
  return Buffer.from(fields.filter((field) => field !== undefined).join(' '), 'latin1');
}

export function decodeState(bytes: Uint8Array): State {
  const [value = '', takeId, keeper] = Buffer.from(bytes).toString('latin1').split(' ');
  return {
    last: BigInt(value.slice(1)),
    isCalled: value.startsWith('1'),
    takeId,
    keeper: keeper === undefined ? undefined : (Number(keeper) as NodeId),
  };
}

/** A sequence has no row until it is first used. */
export function stateOf({ start, first }: SequenceDescriptor, row: Uint8Array | undefined): State {
  if (row !== undefined) return decodeState(row);
  return { last: first ?? start, isCalled: false, takeId: undefined };
}
