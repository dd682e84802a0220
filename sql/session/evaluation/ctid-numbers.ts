/**
 * Assigns the `ctid` values of one session. A `tid` has only 48 bits and cannot hold a row's key, so the session
 * numbers the keys in the order in which it first needs their `ctid`, and remembers both directions.
 *
 * - A session never uses a number for two keys. Its numbers start at a random point among 2^45, so a value from another
 *   session is almost certainly unknown here, and using it is an error.
 * - A key keeps its number for a whole generation. A generation ends only between transactions, once it has grown
 *   large. The last numbers of the previous generation still identify their rows, but can no longer be ordered.
 */
import type { Key } from '../../../base/span.ts';
import type { SessionEnv } from '../../exec/session-env.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CtidHooks } from '../../functions/session-hooks.ts';
import { formatTid, tidOf, tidParts } from '../../types/modules/positions.ts';
import type { SessionMemory } from '../state/session-memory.ts';
import { CTID_BLOCKS } from '../../algebra/ctid.ts';

const OFFSETS = CTID_BLOCKS.offsets;
const FIRST_MIN = CTID_BLOCKS.first * OFFSETS;
const FIRST_RANGE = 2 ** 45;
/** The memory that a numbered row needs in addition to its key. */
const ENTRY_BYTES = 80;
/** A generation that exceeds this size ends with the transaction. */
const GENERATION_BYTES = 1 << 20;
/** How much of the previous generation is kept. */
const PREVIOUS_BYTES = 2 << 20;
/** Below the capacity of a `Map`. */
const ROWS_MAX = 16_000_000;
/** Equal to no row's key. */
const NO_KEY = '' as Key;

export class CtidNumbers implements CtidHooks {
  readonly #memory: SessionMemory;
  /** The number of `#keys[0]`. The previous generation's numbers end just below it. */
  #first: number;
  #keys: Key[] = [];
  readonly #indexes = new Map<Key, number>();
  #bytes = 0;
  #previous: readonly Key[] = [];
  #previousBytes = 0;

  constructor(memory: SessionMemory, random: SessionEnv['random']) {
    this.#memory = memory;
    this.#first = FIRST_MIN + (Buffer.from(random.bytes(6)).readUIntBE(0, 6) % FIRST_RANGE);
  }

  ctidOf(key: Key): Uint8Array {
    const number = this.#first + (this.#indexes.get(key) ?? this.#add(key));
    return tidOf(Math.floor(number / OFFSETS), (number % OFFSETS) + 1);
  }

  keyOf(ctid: Uint8Array): Key {
    if (isZero(ctid)) return NO_KEY;
    const index = this.#indexOf(ctid);
    const key = index < 0 ? this.#previous.at(index) : this.#keys[index];
    if (key === undefined) throw unknownCtid(ctid);
    return key;
  }

  requireOrdered(ctid: Uint8Array): void {
    if (!isZero(ctid) && this.#keys[this.#indexOf(ctid)] === undefined) throw unknownCtid(ctid);
  }

  /** Ends the generation if it is large. */
  endTransaction(): void {
    if (this.#bytes <= GENERATION_BYTES) return;
    let keptBytes = 0;
    const lastDropped = this.#keys.findLastIndex((key) => {
      if (keptBytes + bytesOf(key) > PREVIOUS_BYTES) return true;
      keptBytes += bytesOf(key);
      return false;
    });
    this.#memory.giveBack(this.#previousBytes + this.#bytes - keptBytes);
    this.#previous = this.#keys.slice(lastDropped + 1);
    this.#previousBytes = keptBytes;
    this.#first += this.#keys.length;
    this.#keys = [];
    this.#indexes.clear();
    this.#bytes = 0;
  }

  #add(key: Key): number {
    const index = this.#keys.length;
    if (index >= ROWS_MAX || !this.#memory.take(bytesOf(key))) {
      throw new SqlError(SQLSTATE.OUT_OF_MEMORY, 'out of memory', {
        detail: `There is not enough memory for the ctid values of more than ${index} rows.`,
        hint: 'Use the primary key instead of ctid, or process fewer rows in each transaction.',
      });
    }
    this.#bytes += bytesOf(key);
    // A scanned key may be a slice that keeps a whole page of keys alive, so it is copied.
    const copy = Buffer.from(key, 'latin1').toString('latin1') as Key;
    this.#keys.push(copy);
    this.#indexes.set(copy, index);
    return index;
  }

  /** Returns the position relative to the start of the current generation, or Infinity for an impossible offset. */
  #indexOf(ctid: Uint8Array): number {
    const { block, offset } = tidParts(ctid);
    return offset < 1 || offset > OFFSETS ? Infinity : block * OFFSETS + offset - 1 - this.#first;
  }
}

function bytesOf(key: Key): number {
  return ENTRY_BYTES + key.length;
}

/** Applications use `(0,0)` as a value that precedes all rows and matches none. */
function isZero(ctid: Uint8Array): boolean {
  return ctid.every((byte) => byte === 0);
}

function unknownCtid(ctid: Uint8Array): SqlError {
  return new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    `ctid "${formatTid(ctid)}" is not valid in this transaction`,
    {
      hint: 'Read the ctid in the transaction that uses it, or select the row by its primary key.',
    },
  );
}
