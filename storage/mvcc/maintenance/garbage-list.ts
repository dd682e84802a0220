/**
 * Garbage lists: a persistent queue of the engine entries that will become garbage, in the order in which they were
 * superseded. A batch that writes an older version to the history, or a tombstone as a head, also writes a list of
 * their engine keys. Every entry that may need deleting is therefore in a list, and garbage collection (mvcc-gc.ts)
 * looks for garbage nowhere else.
 *
 *   key    the list's number (mvcc-key.ts), so lists sort in the order written
 *   value  due timestamp (7 bytes), then for each entry its length (4 bytes) and engine key
 *
 * A list is *due* when all its entries were superseded at or below the GC threshold. An entry may be listed twice,
 * because batches are repeated after a crash. It may also be gone already, because spans can be cleared.
 *
 * Two alternatives were rejected. Scanning for garbage reads the whole history to find a small part of it, and such
 * reads trigger LevelDB compactions. Dropping versions during compaction needs a compaction filter, which the binding
 * does not offer.
 */
import { assert } from '../../../base/assert.ts';
import { ByteWriter } from '../../../base/bytes.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { maxTimestamp, TS_ZERO } from '../../../base/timestamp.ts';
import type { Engine, EngineWrite } from '../../engine/engine.ts';
import { readEntries } from '../../engine/read-entries.ts';
import type { BulkPart } from '../memtable/bulk-rows.ts';
import {
  decodeTimestamp,
  encodeTimestamp,
  historyKeyWriter,
  listKey,
  listNumber,
  LISTS_SPAN,
  writeHeadKey,
} from '../mvcc-key.ts';
import { threshold } from '../../../base/thresholds.ts';

const LENGTH_BYTES = 4;
const DUE_BYTES = 7;

export interface GarbageList {
  readonly number: number;
  readonly due: Timestamp;
  readonly engineKeys: readonly string[];
}

/** The lists for one step of garbage collection, and the number of the next list. */
export interface DueLists {
  readonly lists: readonly GarbageList[];
  readonly next: number;
}

/** A step reads lists until it has this many bytes or entries. */
const STEP_BYTES = threshold('garbage-list.STEP_BYTES', 256 << 10, 200);
const STEP_ENTRIES = threshold('garbage-list.STEP_ENTRIES', 4096, 4);

/**
 * Assigns list numbers and reads the lists back. Each engine has one instance. It keeps the due timestamp of each list
 * in memory, at about 50 bytes per list. For lists from before a restart, that timestamp is loaded when the list is
 * first read.
 */
export class GarbageLists {
  readonly #engine: Engine;
  readonly #dueTimes = new Map<number, Timestamp>();
  /** No list with a lower number exists in the engine. */
  #first: number;
  /** The numbers of the lists that are not in `#dues` yet. */
  readonly #unread: { from: number; readonly end: number };
  #next: number;

  static async open(engine: Engine): Promise<GarbageLists> {
    const { start, end } = LISTS_SPAN;
    const numberAt = async (reverse: boolean): Promise<number | undefined> => {
      const [found] = await readEntries(engine.iterate(start, end, { reverse, limit: 1 }));
      return found && listNumber(found[0]);
    };
    const last = await numberAt(true);
    if (last === undefined) return new GarbageLists(engine, 0, 0);
    return new GarbageLists(engine, (await numberAt(false)) ?? 0, last + 1);
  }

  private constructor(engine: Engine, first: number, next: number) {
    this.#engine = engine;
    this.#first = first;
    this.#unread = { from: first, end: next };
    this.#next = next;
  }

  /** One more than the number of the newest list. */
  get end(): number {
    return this.#next;
  }

  add(entries: PendingGarbage): EngineWrite {
    this.#dueTimes.set(this.#next, entries.due);
    return { key: listKey(this.#next++), value: entries.encode() };
  }

  /** Records that the list has been deleted from the engine. */
  forget(number: number): void {
    this.#dueTimes.delete(number);
  }

  /** Returns whether any list may be due at this GC threshold. */
  hasDue(threshold: Timestamp): boolean {
    if (this.#unread.from < this.#unread.end) return true;
    for (const due of this.#dueTimes.values()) if (due <= threshold) return true;
    return false;
  }

  /** Reads the oldest due lists with numbers in `[from, end)`, up to the limits of one step. */
  async readDue(from: number, end: number, threshold: Timestamp): Promise<DueLists> {
    const lists: GarbageList[] = [];
    let next = Math.max(from, this.#first);
    for (
      let bytes = 0, count = 0;
      next < end && bytes < STEP_BYTES.value && count < STEP_ENTRIES.value;
      next++
    ) {
      const isUnread = next >= this.#unread.from && next < this.#unread.end;
      const isWanted = isUnread || (this.#dueTimes.get(next) ?? Infinity) <= threshold;
      const [value] = isWanted ? await this.#engine.getMany([listKey(next)]) : [];
      if (value !== undefined) {
        const list = decode(next, value);
        this.#dueTimes.set(next, list.due);
        if (list.due <= threshold) lists.push(list);
        bytes += value.length;
        count += list.engineKeys.length;
      } else if (isWanted) {
        this.#dueTimes.delete(next);
        count++;
      }
      if (next === this.#unread.from && isUnread) this.#unread.from++;
      if (next === this.#first && !this.#dueTimes.has(next)) this.#first++;
    }
    return { lists, next };
  }
}

/** The garbage list of the batch that is being built. */
export class PendingGarbage {
  readonly #entries = new ByteWriter();
  #due = TS_ZERO;

  get bytes(): number {
    return DUE_BYTES + this.#entries.length;
  }

  get due(): Timestamp {
    return this.#due;
  }

  get isEmpty(): boolean {
    return this.#entries.length === 0;
  }

  /**
   * Adds an entry. `due` is the timestamp of the version that superseded it, or its own timestamp if it is a tombstone
   * head.
   */
  add(engineKey: string, due: Timestamp): void {
    this.#entries.u32(engineKey.length);
    this.#entries.latin1(engineKey);
    this.#due = maxTimestamp(this.#due, due);
  }

  /** Adds the older versions in a history extent, or the tombstones in an extent of heads. */
  addPart({ writes, id, from, to }: BulkPart, kind: 'history' | 'heads', due: Timestamp): void {
    const out = this.#entries;
    const writeKey = kind === 'heads' ? writeHeadKey : historyKeyWriter(id.ts, id.attemptId);
    writes.eachKey(from, to, (bytes, start, end, isDeletion) => {
      if (kind === 'heads' && !isDeletion) return;
      const mark = out.beginSized();
      writeKey(out, bytes, start, end);
      out.endSized(mark);
    });
    this.#due = maxTimestamp(this.#due, due);
  }

  encode(): Buffer {
    return Buffer.concat([encodeTimestamp(this.#due), this.#entries.view()]);
  }
}

function decode(number: number, value: Buffer): GarbageList {
  const engineKeys: string[] = [];
  for (let at = DUE_BYTES; at < value.length;) {
    const start = at + LENGTH_BYTES;
    const end = start + value.readUInt32BE(at);
    assert(end <= value.length, 'garbage list is truncated');
    engineKeys.push(value.toString('latin1', start, end));
    at = end;
  }
  return { number, due: decodeTimestamp(value), engineKeys };
}
