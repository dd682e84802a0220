/**
 * The history of etcd's keys: where it begins, and the protection that keeps it from garbage collection.
 *
 * History begins at the *origin*, when the store is first served from its tables. A record in the system span marks
 * that. Backups and dumps do not have the record, so restored tables get a new origin, and with it a revision above all
 * rows. Clients with an earlier revision are told that it has been compacted.
 */
import { must } from '../../../base/assert.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { RECOVERY_KEY, ROW_END, SYSTEM_SPAN, tableSpan } from '../../../base/kv/keyspace.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { runTransaction, type RunOptions } from '../../../base/kv/run-transaction.ts';
import type { Key } from '../../../base/span.ts';
import { run } from '../../../base/steps.ts';
import { addMs, TS_ZERO, type Timestamp } from '../../../base/timestamp.ts';
import type { StorePosition } from './batched-gets.ts';
import { Compacted } from './key-errors.ts';
import type { KeyTables } from './key-tables.ts';
import { KeyView } from './key-view.ts';
import { lockRevisionRow, writeRevisionRow } from './revision-row.ts';
import type { StorePorts } from './store-ports.ts';

const HISTORY_MS = 3_600_000;
/** The tables stay in one range, so they keep less history while they are larger than this. */
const STORE_BYTES_MAX = 2 * 2 ** 30;
const SHORT_HISTORY_MS = 60_000;
/** Keeping the events of an old revision also keeps the renewals of leases since then, up to this size. */
const RENEWALS_BYTES_MAX = 64 * 2 ** 20;
/** No timestamp is this low. Clients use such numbers, above all 1, to mean the beginning. */
const DENSE_REVISION_MAX = 2 ** 32;

interface Origin {
  readonly ts: Timestamp;
  readonly wasEmpty: boolean;
  /** The value of `RECOVERY_KEY`. A recovery may have lost commits, so it begins a new history. */
  readonly recovery: string;
}

export class KeyHistory {
  readonly #ports: StorePorts;
  readonly #tables: KeyTables;
  readonly #origin: Origin;

  /** Gives the tables a range of their own, and protects their history. Any number of nodes may do this at once. */
  static async open(ports: StorePorts, tables: KeyTables): Promise<KeyHistory> {
    const { kv, signal } = ports;
    const { span } = tables;
    await kv.splitAt(span.start, signal);
    await kv.splitAt(span.end, signal);
    await kv.protections.protect(ownerOf(tables), signal, span);
    const origin = await runTransaction(kv, optionsOf(ports), (txn) => originIn(txn, tables));
    return new KeyHistory(ports, tables, origin);
  }

  private constructor(ports: StorePorts, tables: KeyTables, origin: Origin) {
    this.#ports = ports;
    this.#tables = tables;
    this.#origin = origin;
  }

  get origin(): Timestamp {
    return this.#origin.ts;
  }

  /** Returns the timestamp at which the store had the state of `revision`. Throws `Compacted` if there is none. */
  timestampOf(revision: number): Timestamp {
    const { ts, wasEmpty } = this.#origin;
    if (revision >= ts) return revision as Timestamp;
    if (wasEmpty && revision < DENSE_REVISION_MAX) return ts;
    throw new Compacted(ts + 1);
  }

  /**
   * Handles `too_old` at `ts`. Returns a later, readable timestamp with no change in between. Throws `Compacted` if
   * changes have been collected.
   */
  async skipCollected(ts: Timestamp): Promise<Timestamp> {
    const { kv, signal } = this.#ports;
    const owner = ownerOf(this.#tables);
    const protection = (await kv.protections.list(signal)).find((each) => each.owner === owner);
    const isLater = protection !== undefined && protection.ts > ts;
    const oldest =
      (isLater ? await this.#tryPositionAt(protection.ts) : undefined) ??
      (await this.#positionAt(undefined));
    if (oldest.revision > ts) throw new Compacted(oldest.revision + 1);
    return oldest.ts;
  }

  /** Gives up the history that is older than an hour or compacted. It must be called every few minutes. */
  async advance(compacted: number): Promise<void> {
    const { kv, signal } = this.#ports;
    const { span, keys, state } = this.#tables;
    const bytes = await kv.sizeOf(span);
    let leaseBytes = bytes;
    for (const { table } of [keys, state]) leaseBytes -= await kv.sizeOf(tableSpan(table.id));
    const keptMs = bytes > STORE_BYTES_MAX ? SHORT_HISTORY_MS : HISTORY_MS;
    const cutoff = Math.max(addMs(kv.now(), -keptMs), compacted - 1, this.origin) as Timestamp;
    const position = await this.#tryPositionAt(cutoff);
    let target = position?.ts ?? TS_ZERO;
    // Clients start watches at the current revision, however old it is, and expect its events.
    if (position !== undefined && leaseBytes < RENEWALS_BYTES_MAX)
      target = (position.revision - 1) as Timestamp;
    const owner = ownerOf(this.#tables);
    if (!(await kv.protections.advance(owner, target, signal)))
      await kv.protections.protect(owner, signal, span);
  }

  /** Removes the protection and the origin, after the tables have been dropped. */
  async release(): Promise<void> {
    const { kv, signal } = this.#ports;
    await kv.protections.release(ownerOf(this.#tables), signal);
    await runTransaction(kv, optionsOf(this.#ports), async (txn) => {
      await txn.delete(originKeyOf(this.#tables), undefined);
    });
  }

  async #tryPositionAt(ts: Timestamp): Promise<StorePosition | undefined> {
    try {
      return await this.#positionAt(ts);
    } catch (error) {
      if (isTooOld(error)) return undefined;
      throw error;
    }
  }

  async #positionAt(asOf: Timestamp | undefined): Promise<StorePosition> {
    const txn = this.#ports.kv.begin({ txnMaxBytes: 0, signal: this.#ports.signal, asOf });
    try {
      const revision = await run(new KeyView(txn, this.#tables, undefined, true).revision());
      return { revision: Math.max(revision, this.origin), ts: must(txn.snapshotTs) };
    } finally {
      txn.rollback();
    }
  }
}

export function isTooOld(error: unknown): boolean {
  return error instanceof KvError && error.code === 'too_old';
}

function ownerOf({ keys }: KeyTables): string {
  return `etcd keys ${keys.table.id}`;
}

function originKeyOf({ keys }: KeyTables): Key {
  return `${SYSTEM_SPAN.start}etcd/${keys.table.id}${ROW_END}` as Key;
}

function optionsOf({ signal }: StorePorts): RunOptions {
  return { txnMaxBytes: 1 << 20, signal, retry: 'ambiguous' };
}

/** Reads the origin, or begins a history with a revision that changes no key. */
async function originIn(txn: SessionTxn, tables: KeyTables): Promise<Origin> {
  const key = originKeyOf(tables);
  const [stored, recovered] = await txn.getMany([key, RECOVERY_KEY], undefined);
  const recovery = recovered === undefined ? '' : asBuffer(recovered).toString('hex');
  const known = stored && (JSON.parse(asBuffer(stored).toString()) as Origin);
  if (known?.recovery === recovery) return known;
  await run(lockRevisionRow(txn, tables));
  const cursor = txn.scan(tables.keys.span, tables.keys.fence, { limit: 1 });
  const wasEmpty = (await cursor.next()) === undefined;
  cursor.close();
  const origin: Origin = { ts: must(txn.snapshotTs), wasEmpty, recovery };
  await txn.put(key, Buffer.from(JSON.stringify(origin)), undefined);
  await writeRevisionRow(txn, tables, 'put');
  return origin;
}
