/**
 * The state of a sequence, the values that follow it, and the encoding of its catalog row:
 *
 *   <1 if it has been called, else 0><last value>[ <allocation id>[ <node that owns a reserve>]]
 *
 * Code that predates reserves (sequence-reserves.ts) reads only the first two fields, and so continues after the
 * reserve.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Descriptor, SequenceDescriptor, SequenceValue } from '../catalog/descriptors.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { appended } from '../../base/short-list.ts';

export interface State extends SequenceValue {
  /** Id of the allocation that produced this state. Undefined if the value was set explicitly. */
  readonly takeId: string | undefined;
  /**
   * The node that owns a reserve. If set, `last` is the end of the reserve, and only that node knows how much of it is
   * used.
   */
  readonly keeper?: NodeId | undefined;
}

export interface KnownSequence {
  readonly descriptor: SequenceDescriptor;
  /**
   * True if the session's own transaction created or altered the sequence, so the committed catalog does not have this
   * version yet.
   */
  readonly isOwn: boolean;
  /** The object that owns the sequence. It is looked up only if the user may need its privileges. */
  readonly owner?: Descriptor | undefined;
}

/** Thrown when a cached sequence descriptor is stale. The caller must look the sequence up again. */
export class SequenceChanged extends Error {
  override readonly name = 'SequenceChanged';
  readonly id: number;

  constructor(id: number) {
    super(`sequence ${id} has changed`);
    this.id = id;
  }
}

/** Allocated sequence values, in the order in which they must be used. */
export interface TakenNumbers {
  readonly values: readonly bigint[];
  readonly takeId: string;
  /** The node that allocated the values. Undefined for this node. */
  readonly from: NodeId | undefined;
}

/** The unused end of an allocation: the values after `lastUsed`, up to and including `lastTaken`. */
export interface UnusedNumbers {
  readonly takeId: string;
  readonly lastUsed: bigint;
  readonly lastTaken: bigint;
}

/** Returns the state with the unused values taken back, or `state` itself if it has been advanced or set since. */
export function withoutUnused(state: State, { takeId, lastUsed, lastTaken }: UnusedNumbers): State {
  const isUntouched = state.takeId === takeId && state.last === lastTaken;
  return isUntouched ? { last: lastUsed, isCalled: true, takeId } : state;
}

/** Returns the next `count` values after `state`, or fewer if the sequence ends first. */
export function numbersAfter(
  { increment, min, max, cycles }: SequenceDescriptor,
  state: SequenceValue,
  count: number,
): bigint[] {
  let values: bigint[] = [];
  let { last, isCalled } = state;
  while (values.length < count) {
    let next = isCalled ? last + increment : last;
    if (next > max || next < min) {
      if (!cycles) break;
      next = increment > 0n ? min : max;
    }
    values = appended(values, next);
    last = next;
    isCalled = true;
  }
  return values;
}

/** Returns how many values lie between `last` and the sequence's bound. A very large count is rounded. */
export function countAfter({ increment, min, max }: SequenceDescriptor, last: bigint): number {
  return Number(((increment > 0n ? max : min) - last) / increment);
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

/** Decodes a sequence's row, or returns its initial state. A sequence has no row until it is first used. */
export function stateOf({ start, first }: SequenceDescriptor, row: Uint8Array | undefined): State {
  if (row !== undefined) return decodeState(row);
  return { last: first ?? start, isCalled: false, takeId: undefined };
}
