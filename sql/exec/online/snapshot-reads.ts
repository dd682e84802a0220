/**
 * Reads at fixed timestamps for an online schema change. Each read is retried, and a scan continues after its last row.
 * Schema fences are not checked, because the descriptors that name the copied indexes are not committed.
 */
import { must } from '../../../base/assert.ts';
import type {
  KvCursor,
  KvRow,
  KvVersion,
  ScanOptions,
  SessionTxn,
  TableFence,
} from '../../../base/kv/kv-txn.ts';
import { publishedTimestamp } from '../../../base/kv/run-transaction.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { PackedPart } from '../../../base/packed-rows.ts';
import { keyAfter, type Key, type Span } from '../../../base/span.ts';
import { run, wait, type Steps } from '../../../base/steps.ts';
import { TS_ZERO, maxTimestamp, type Timestamp } from '../../../base/timestamp.ts';
import { nextParts } from '../tables/packed-parts.ts';
import type { CheckReads } from '../tables/table-checks.ts';
import type { CopyPorts } from './copy-ports.ts';
import { retrying, type RetryPorts } from './retrying.ts';

type ReadPorts = RetryPorts & Pick<CopyPorts, 'kv'>;

export class SnapshotReads implements CheckReads {
  readonly #ports: ReadPorts;
  readonly #tsOf: (key: Key) => Timestamp;

  /** All keys of one call must have the same timestamp, which must be published. */
  constructor(ports: ReadPorts, tsOf: (key: Key) => Timestamp) {
    this.#ports = ports;
    this.#tsOf = tsOf;
  }

  async get(key: Key): Promise<Uint8Array | undefined> {
    return (await this.getMany([key]))[0];
  }

  /** As in `scan`, the fence only names the large values to fetch. */
  getMany(
    keys: readonly Key[],
    table?: TableFence,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    return this.#read(keys, (txn) => txn.getMany(keys, undefined), table?.largeColumns);
  }

  getVersions(keys: readonly Key[]): MaybePromise<readonly (KvVersion | undefined)[]> {
    return this.#read(keys, (txn) => txn.getVersions(keys, undefined));
  }

  async haveRows(keys: readonly Key[]): Promise<readonly boolean[]> {
    const values = await this.#read(keys, (txn) => txn.getMany(keys, undefined), []);
    return values.map((value) => value !== undefined);
  }

  prefetcher(): undefined {
    return undefined;
  }

  /** The fence only names the large values to fetch, because its version may not be committed yet. */
  scan(span: Span, table?: TableFence, options: ScanOptions = {}): KvCursor {
    const wanted = { ...options, largeColumns: table?.largeColumns ?? options.largeColumns };
    return new ResumingCursor(this.#ports, this.#tsOf(span.start), span, wanted);
  }

  #read<T>(
    [first]: readonly Key[],
    read: (txn: SessionTxn) => MaybePromise<readonly T[]>,
    largeColumns?: readonly number[],
  ): MaybePromise<readonly T[]> {
    if (first === undefined) return [];
    const ports = this.#ports;
    return run(
      retrying(ports, () => readOnce(beginAt(ports, this.#tsOf(first), largeColumns), read)),
    );
  }
}

/** Returns a published timestamp that includes every earlier commit, and is at least `least`. */
export function published(ports: ReadPorts, least = TS_ZERO): Steps<Timestamp> {
  const { kv, signal } = ports;
  return retrying(ports, () =>
    wait(publishedTimestamp(kv, signal, (ts) => maxTimestamp(ts, least))),
  );
}

function beginAt(
  { kv, signal }: ReadPorts,
  asOf: Timestamp,
  largeColumns?: readonly number[],
): SessionTxn {
  return kv.begin({ txnMaxBytes: 0, signal, asOf, largeColumns });
}

function* readOnce<T>(txn: SessionTxn, read: (txn: SessionTxn) => MaybePromise<T>): Steps<T> {
  try {
    return yield* wait(read(txn));
  } finally {
    txn.rollback();
  }
}

class ResumingCursor implements KvCursor {
  readonly #ports: ReadPorts;
  readonly #ts: Timestamp;
  /** What remains to be read. */
  #span: Span;
  #options: ScanOptions;
  #open: { readonly txn: SessionTxn; readonly cursor: KvCursor } | undefined;

  constructor(ports: ReadPorts, ts: Timestamp, span: Span, options: ScanOptions) {
    this.#ports = ports;
    this.#ts = ts;
    this.#span = span;
    this.#options = options;
  }

  async next(): Promise<readonly KvRow[] | undefined> {
    const rows = await this.#fetch((cursor) => wait(cursor.next()));
    if (rows !== undefined) this.#advance(must(rows.at(-1)).key, rows.length);
    return rows;
  }

  async nextPacked(): Promise<readonly PackedPart[] | undefined> {
    const parts = (await this.#fetch(nextParts))?.filter(({ from, to }) => from < to);
    for (const { rows, from, to } of parts ?? []) this.#advance(rows.key(to - 1), to - from);
    return parts;
  }

  close(): void {
    this.#open?.cursor.close();
    this.#open?.txn.rollback();
    this.#open = undefined;
  }

  #fetch<T>(read: (cursor: KvCursor) => Steps<T>): MaybePromise<T> {
    return run(retrying(this.#ports, () => this.#fetchOnce(read)));
  }

  *#fetchOnce<T>(read: (cursor: KvCursor) => Steps<T>): Steps<T> {
    if (this.#open === undefined) {
      const txn = beginAt(this.#ports, this.#ts);
      this.#open = { txn, cursor: txn.scan(this.#span, undefined, this.#options) };
    }
    try {
      return yield* read(this.#open.cursor);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  #advance(last: Key, count: number): void {
    const { start, end } = this.#span;
    const { reverse = false, limit, largeColumns } = this.#options;
    this.#span = reverse ? { start, end: last } : { start: keyAfter(last), end };
    if (limit !== undefined) this.#options = { reverse, limit: limit - count, largeColumns };
  }
}
