/**
 * The effects of a change of one row: its writes, and the checks that must hold for them. They are plain data, and
 * their keys may lie in several ranges: the row's, those of its index entries, and those of the rows that it
 * references.
 *
 * The effects of an INSERT depend on no stored data. The gateway therefore computes them and sends them as they are:
 *
 *   tag, table id and version
 *   the keys that must be unused; the writes; the keys that must have a row, each with its table id and version
 */
import { must } from '../../base/assert.ts';
import { ByteWriter, type ByteReader } from '../../base/bytes.ts';
import type { FencedKey, LockOptions, TableFence } from '../../base/kv/kv-txn.ts';
import { PROGRAM_TAG, type RowTxn } from '../../base/kv/row-programs.ts';
import type { Key } from '../../base/span.ts';
import { thenMaybe, type MaybePromise } from '../../base/maybe-promise.ts';
import { firstUsed, applyWrites, type KeyWrite } from '../exec/tables/row-entries.ts';
import { readList, writeKeys, readKeys, writeFence, readFence } from '../../base/kv/field-codec.ts';
import { threshold } from '../../base/thresholds.ts';

export interface RowEffects {
  /** Unique keys of the table that no row may have. */
  readonly unused: readonly Key[];
  readonly writes: readonly KeyWrite[];
  /** The keys that the row references. They are checked after the writes, because a row may reference itself. */
  readonly present: readonly FencedKey[];
}

/** A change with more or larger writes runs as an ordinary transaction, so that the leader's step stays short. */
const WRITES_MAX = threshold('row-effects.WRITES_MAX', 128, 1);
export const WRITE_BYTES_MAX = threshold('row-effects.WRITE_BYTES_MAX', 1 << 20, 32);

export function fitsOneRequest({ writes }: RowEffects): boolean {
  let bytes = 0;
  for (const { key, value } of writes) bytes += key.length + (value?.length ?? 0);
  return writes.length <= WRITES_MAX.value && bytes <= WRITE_BYTES_MAX.value;
}

/**
 * Makes the writes, unless a key is in use, which is then returned. The unused keys are locked, so that the statement
 * waits for a competing one. Without `lock`, they are only read.
 */
export function writeUnlessUsed(
  txn: RowTxn,
  table: TableFence,
  effects: RowEffects,
  lock: LockOptions | undefined,
): MaybePromise<Key | undefined> {
  const { unused } = effects;
  if (lock === undefined)
    return thenMaybe(txn.getMany(unused, table), (values) =>
      writeUnless(txn, table, effects, firstUsed(unused, values)),
    );
  if (unused.length === 0) return writeUnless(txn, table, effects, undefined);
  const claim = {
    strength: lock.strength,
    wait: lock.wait,
    timeoutMs: lock.timeoutMs,
    isClaim: true,
    isImplicit: lock.isImplicit,
  };
  if (effects.present.length > 0) txn.prefetch(() => effects.present);
  return thenMaybe(txn.lock(unused, table, claim), (locked) => {
    let at = 0;
    while (at < unused.length && locked[at]?.value === undefined) at++;
    return writeUnless(txn, table, effects, unused[at]);
  });
}

function writeUnless(
  txn: RowTxn,
  table: TableFence,
  { writes }: RowEffects,
  used: Key | undefined,
): MaybePromise<Key | undefined> {
  return used ?? (applyWrites(txn, writes, table) as MaybePromise<undefined>);
}

export function arePresent(txn: RowTxn, keys: readonly FencedKey[]): MaybePromise<boolean> {
  if (keys.length > 1) txn.prefetch(() => keys);
  return arePresentFrom(txn, keys, 0, PRESENT);
}

const PRESENT: readonly boolean[] = [true];

/** `previous` is the answer for the key before `at`. */
function arePresentFrom(
  txn: RowTxn,
  keys: readonly FencedKey[],
  at: number,
  previous: readonly boolean[],
): MaybePromise<boolean> {
  let found = previous;
  for (let i = at; i < keys.length && found[0] === true; i++) {
    const { key, table } = keys[i] as FencedKey;
    const reading = txn.haveRows([key], table);
    if (reading instanceof Promise)
      return reading.then(arePresentFrom.bind(undefined, txn, keys, i + 1));
    found = reading;
  }
  return found[0] === true;
}

/** The lock of a program at a leader, which applies the timeout itself. */
export const LEADER_LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 0 };

/** Applies the effects of an INSERT at its leader. Returns false if a check fails. */
export function applyInsert(
  txn: RowTxn,
  table: TableFence,
  effects: RowEffects,
): MaybePromise<boolean> {
  return thenMaybe(
    writeUnlessUsed(txn, table, effects, LEADER_LOCK),
    (used) => used === undefined && arePresent(txn, effects.present),
  );
}

const out = new ByteWriter(512);

export function encodeInsert(table: TableFence, { unused, writes, present }: RowEffects): Buffer {
  out.reset();
  out.u8(PROGRAM_TAG.effects);
  writeFence(out, table);
  writeKeys(out, unused);
  out.varint(writes.length);
  for (const { key, value } of writes) {
    out.key(key);
    out.bytes(must(value ?? undefined));
  }
  out.varint(present.length);
  for (const { key, table: referenced } of present) {
    out.key(key);
    writeFence(out, referenced);
  }
  return out.take();
}

/** Reads what follows the tag. */
export function decodeInsert(reader: ByteReader): RowEffects & { readonly table: TableFence } {
  return {
    table: readFence(reader),
    unused: readKeys(reader),
    writes: readList(reader, () => ({ key: reader.key(), value: reader.bytes() })),
    present: readList(reader, () => ({ key: reader.key(), table: readFence(reader) })),
  };
}
