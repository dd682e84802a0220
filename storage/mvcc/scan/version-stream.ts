/**
 * Streams every version of a span in order, by merging the memtables, the heads and the history. Raft snapshots, dumps
 * and tests use it.
 *
 * The stream holds references to the memtables and reads the engine from one snapshot, so it includes every version
 * that was applied when it began. It may also include later versions. That is harmless: the receiver applies those log
 * entries again, and applying a version twice has no effect.
 */
import type { Key, Span } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { Engine, EngineCursor, EngineSnapshot } from '../../engine/engine.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { MemVersion } from '../memtable/version-rows.ts';
import {
  decodeHead,
  decodeHistoryKey,
  decodeHistoryValue,
  headSpan,
  historySpan,
  isNewer,
  keyOfHead,
} from '../mvcc-key.ts';
import type { VersionRecord, VersionStream } from '../mvcc-types.ts';
import { threshold } from '../../../base/thresholds.ts';

const ENTRIES_MAX = threshold('version-stream.ENTRIES_MAX', 256, 2);
/** The receiver of a Raft snapshot stores a batch of bulk-loaded rows as one extent, which should not be small. */
const BATCH_RECORDS = threshold('version-stream.BATCH_RECORDS', 3_000, 16);
const BATCH_BYTES = threshold('version-stream.BATCH_BYTES', 1 << 20, 1000);

/** A sorted source of versions, read in batches. An empty batch marks the end. */
interface Source {
  fill(): Promise<readonly VersionRecord[]>;
}

interface Buffered {
  readonly source: Source;
  records: readonly VersionRecord[];
  next: number;
  isDone: boolean;
}

export class MergedVersionStream implements VersionStream {
  readonly #snapshot: EngineSnapshot;
  readonly #cursors: readonly EngineCursor[];
  readonly #sources: readonly Buffered[];
  readonly #afterTs: number;
  #last: VersionRecord | undefined;

  constructor(tables: readonly Memtable[], engine: Engine, span: Span, afterTs: number) {
    this.#snapshot = engine.snapshot();
    const heads = open(engine, headSpan(span), this.#snapshot);
    const history = open(engine, historySpan(span), this.#snapshot);
    this.#cursors = [heads, history];
    this.#afterTs = afterTs;
    this.#sources = [
      ...tables.map((table) => new TableSource(table, span)),
      new EngineSource(heads, headRecord),
      new EngineSource(history, historyRecord),
    ].map((source) => ({ source, records: [], next: 0, isDone: false }));
  }

  async next(countMax = BATCH_RECORDS.value): Promise<readonly VersionRecord[] | undefined> {
    const out: VersionRecord[] = [];
    let bytes = 0;
    while (out.length < countMax && bytes < BATCH_BYTES.value) {
      for (const buffered of this.#sources)
        if (buffered.next >= buffered.records.length && !buffered.isDone) await refill(buffered);
      const record = this.#take();
      if (record === undefined) break;
      // A version can be in several sources.
      if (this.#last !== undefined && !comesBefore(this.#last, record)) continue;
      this.#last = record;
      if (record.ts <= this.#afterTs) continue;
      out.push(record);
      bytes += record.key.length + (record.value?.length ?? 0);
    }
    return out.length === 0 ? undefined : out;
  }

  async close(): Promise<void> {
    for (const cursor of this.#cursors) await cursor.close();
    await this.#snapshot.close();
  }

  /** Removes the first version in merge order. Every source must have a buffered version, or have ended. */
  #take(): VersionRecord | undefined {
    let best: Buffered | undefined;
    let bestRecord: VersionRecord | undefined;
    for (const buffered of this.#sources) {
      const record = buffered.records[buffered.next];
      if (record === undefined) continue;
      if (bestRecord !== undefined && !comesBefore(record, bestRecord)) continue;
      best = buffered;
      bestRecord = record;
    }
    if (best !== undefined) best.next++;
    return bestRecord;
  }
}

/** The versions of several streams, one after another. */
export class ChainedVersionStream implements VersionStream {
  readonly #streams: readonly VersionStream[];
  #current = 0;

  constructor(streams: readonly VersionStream[]) {
    this.#streams = streams;
  }

  async next(countMax?: number): Promise<readonly VersionRecord[] | undefined> {
    for (let stream; (stream = this.#streams[this.#current]) !== undefined; this.#current++) {
      const batch = await stream.next(countMax);
      if (batch !== undefined) return batch;
    }
    return undefined;
  }

  async close(): Promise<void> {
    for (const stream of this.#streams) await stream.close();
  }
}

class TableSource implements Source {
  readonly #table: Memtable;
  readonly #end: Key;
  #position: Key;
  /** The versions of the last key that did not fit in its batch. */
  #rest: { readonly key: Key; readonly newest: MemVersion } | undefined;

  constructor(table: Memtable, span: Span) {
    this.#table = table;
    this.#position = span.start;
    this.#end = span.end;
  }

  fill(): Promise<readonly VersionRecord[]> {
    const records: VersionRecord[] = [];
    if (this.#rest !== undefined) this.#addChain(records, this.#rest.key, this.#rest.newest);
    const cursor = this.#table.cursorFrom(this.#position);
    while (records.length < ENTRIES_MAX.value) {
      const { key } = cursor;
      if (key === undefined || key >= this.#end) break;
      this.#addChain(records, key, cursor.newest());
      this.#position = keyAfter(key);
      cursor.move();
    }
    return Promise.resolve(records);
  }

  #addChain(records: VersionRecord[], key: Key, newest: MemVersion | undefined): void {
    let at = newest;
    for (; at !== undefined && records.length < ENTRIES_MAX.value; at = at.older)
      records.push({ key, ts: at.ts, attemptId: at.attemptId, value: at.value });
    this.#rest = at && { key, newest: at };
  }
}

class EngineSource implements Source {
  readonly #cursor: EngineCursor;
  readonly #decode: (engineKey: string, value: Buffer) => VersionRecord;

  constructor(cursor: EngineCursor, decode: (engineKey: string, value: Buffer) => VersionRecord) {
    this.#cursor = cursor;
    this.#decode = decode;
  }

  async fill(): Promise<readonly VersionRecord[]> {
    const entries = await this.#cursor.nextBatch(ENTRIES_MAX.value);
    return entries.map(([engineKey, value]) => this.#decode(engineKey, value));
  }
}

function open(
  engine: Engine,
  { start, end }: { start: string; end: string },
  snapshot: EngineSnapshot,
): EngineCursor {
  return engine.iterate(start, end, { snapshot });
}

function headRecord(engineKey: string, head: Buffer): VersionRecord {
  const { ts, attemptId, value } = decodeHead(head);
  return { key: keyOfHead(engineKey), ts, attemptId, value };
}

function historyRecord(engineKey: string, value: Buffer): VersionRecord {
  const { key, ts, attemptId } = decodeHistoryKey(engineKey);
  return { key, ts, attemptId, value: decodeHistoryValue(value) };
}

async function refill(buffered: Buffered): Promise<void> {
  buffered.records = await buffered.source.fill();
  buffered.next = 0;
  buffered.isDone = buffered.records.length === 0;
}

function comesBefore(a: VersionRecord, b: VersionRecord): boolean {
  if (a.key !== b.key) return a.key < b.key;
  return isNewer(a.ts, a.attemptId, b.ts, b.attemptId);
}
