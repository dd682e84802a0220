/**
 * Stores protections as rows in the system span, with ordinary transactions. The cluster's nodes follow these rows, and
 * mark the ones that they give up as lost (`cluster/space/protections`).
 */
import { must } from '../assert.ts';
import { asBuffer } from '../bytes.ts';
import { prefixSpan, type Key, type Span } from '../span.ts';
import { maxTimestamp, minTimestamp, type Timestamp } from '../timestamp.ts';
import { ROW_END, SYSTEM_SPAN } from './keyspace.ts';
import type { KvClient } from './kv-client.ts';
import type { KvRow, KvTxn, SessionTxn } from './kv-txn.ts';
import { KvError } from './kv-errors.ts';
import type { Protection, Protections } from './protections.ts';

export const PROTECTIONS_SPAN = prefixSpan(`${SYSTEM_SPAN.start}protections/` as Key);

export interface ProtectionRow extends Protection {
  /** Undefined if the protection covers all keys. */
  readonly span: Span | undefined;
  /** The snapshot of the creation, the last `advance` or the loss. It identifies the period that `idleMs` counts. */
  readonly renewedAt: Timestamp;
  /** How much time the nodes have recorded in that period. It preserves their count across restarts. */
  readonly idleMs: number;
  /** The highest `idleMs` after which the owner has advanced the protection. */
  readonly longestIdleMs: number;
}

export interface ProtectionsAt {
  readonly ts: Timestamp;
  readonly rows: readonly ProtectionRow[];
}

export type IdleChange =
  | { readonly kind: 'record'; readonly idleMs: number }
  | { readonly kind: 'lose'; readonly reason: NonNullable<Protection['lost']> }
  | { readonly kind: 'remove' };

/** Returns the row to store, null to delete it, or the given row to leave it unchanged. */
type RowUpdate = (
  row: ProtectionRow | undefined,
  snapshot: Timestamp,
) => ProtectionRow | undefined | null;

const TXN_BYTES = 1 << 20;
const TRIES_MAX = 20;

export function decodeProtection({ key, value }: KvRow): ProtectionRow {
  const stored = JSON.parse(asBuffer(value).toString()) as Omit<ProtectionRow, 'owner'>;
  const { ts, span, lost, renewedAt, idleMs, longestIdleMs } = stored;
  return { owner: protectionOwnerOf(key), ts, span, lost, renewedAt, idleMs, longestIdleMs };
}

export function protectionOwnerOf(key: Key): string {
  return Buffer.from(key.slice(PROTECTIONS_SPAN.start.length, -1), 'latin1').toString();
}

function encodeProtection({
  ts,
  span,
  lost,
  renewedAt,
  idleMs,
  longestIdleMs,
}: ProtectionRow): Uint8Array {
  return Buffer.from(JSON.stringify({ ts, span, lost, renewedAt, idleMs, longestIdleMs }));
}

function isUnchanged(row: ProtectionRow | undefined, seen: ProtectionRow): boolean {
  return row?.renewedAt === seen.renewedAt && row.idleMs === seen.idleMs;
}

function isLive(row: ProtectionRow | undefined): row is ProtectionRow & { lost: undefined } {
  return row !== undefined && row.lost === undefined;
}

function keyOf(owner: string): Key {
  return (PROTECTIONS_SPAN.start + Buffer.from(owner).toString('latin1') + ROW_END) as Key;
}

function newRow(owner: string, snapshot: Timestamp, span?: Span): ProtectionRow {
  return {
    owner,
    ts: snapshot,
    span: span && { start: span.start, end: span.end },
    lost: undefined,
    renewedAt: snapshot,
    idleMs: 0,
    longestIdleMs: 0,
  };
}

function advanced(row: ProtectionRow, target: Timestamp, snapshot: Timestamp): ProtectionRow {
  // A timestamp in the future would not cover what a later `protect` returns.
  const ts = maxTimestamp(row.ts, minTimestamp(target, snapshot));
  const longestIdleMs = Math.max(row.longestIdleMs, row.idleMs);
  return { ...row, ts, renewedAt: snapshot, idleMs: 0, longestIdleMs };
}

// The next four functions are for an owner that changes its protection and its own row in one transaction.

export async function protectionIn(txn: KvTxn, owner: string): Promise<ProtectionRow | undefined> {
  const key = keyOf(owner);
  const value = await txn.get(key, undefined);
  return value && decodeProtection({ key, value });
}

/**
 * Creates or replaces a protection. History is kept from the transaction's commit, or from `ts` if the transaction has
 * read another live protection at or below `ts`.
 */
export async function protectIn(txn: SessionTxn, owner: string, ts?: Timestamp): Promise<void> {
  const row = newRow(owner, await txn.takeSnapshot());
  await txn.put(keyOf(owner), encodeProtection({ ...row, ts: ts ?? row.ts }), undefined);
}

/** Like `Protections.advance`. It does nothing if the protection is lost. */
export async function advanceIn(txn: SessionTxn, owner: string, ts: Timestamp): Promise<void> {
  const row = await protectionIn(txn, owner);
  if (!isLive(row)) return;
  await txn.put(keyOf(owner), encodeProtection(advanced(row, ts, must(txn.snapshotTs))), undefined);
}

export async function releaseIn(txn: KvTxn, owner: string): Promise<void> {
  await txn.delete(keyOf(owner), undefined);
}

export class ProtectionRows implements Protections {
  readonly #kv: Pick<KvClient, 'begin'>;

  constructor(kv: Pick<KvClient, 'begin'>) {
    this.#kv = kv;
  }

  /**
   * A row cannot contain its own commit timestamp, so it stores the snapshot, which is slightly lower. History is
   * guaranteed only from the commit: a node that has not seen the row yet has not collected beyond that (FEED-6).
   */
  async protect(owner: string, signal: AbortSignal, span?: Span): Promise<Timestamp> {
    const { ts } = await this.#update(owner, signal, (row, snapshot) =>
      isLive(row) && row.span?.start === span?.start && row.span?.end === span?.end
        ? row
        : newRow(owner, snapshot, span),
    );
    return ts;
  }

  async advance(owner: string, ts: Timestamp, signal: AbortSignal): Promise<boolean> {
    const { before } = await this.#update(owner, signal, (row, snapshot) =>
      isLive(row) ? advanced(row, ts, snapshot) : row,
    );
    return isLive(before);
  }

  async release(owner: string, signal: AbortSignal): Promise<void> {
    await this.#update(owner, signal, (row) => row && null);
  }

  async list(signal: AbortSignal): Promise<readonly Protection[]> {
    const { rows } = await this.read(signal);
    return rows.map(({ owner, ts, lost }) => ({ owner, ts, lost }));
  }

  /** Reads all rows at a current snapshot. */
  async read(signal: AbortSignal): Promise<ProtectionsAt> {
    const txn = this.#kv.begin({ txnMaxBytes: TXN_BYTES, signal });
    try {
      const rows: ProtectionRow[] = [];
      const cursor = txn.scan(PROTECTIONS_SPAN, undefined);
      for (let batch = await cursor.next(); batch !== undefined; batch = await cursor.next()) {
        rows.push(...batch.map(decodeProtection));
      }
      return { ts: must(txn.snapshotTs), rows };
    } finally {
      txn.rollback();
    }
  }

  /**
   * Applies a node's decision about an idle protection. Changes nothing if the row has changed since `seen`, for
   * example because the owner has advanced it.
   */
  async changeIdle(seen: ProtectionRow, change: IdleChange, signal: AbortSignal): Promise<void> {
    await this.#update(seen.owner, signal, (row, snapshot) => {
      if (!isUnchanged(row, seen)) return row;
      switch (change.kind) {
        case 'record':
          return { ...seen, idleMs: Math.floor(change.idleMs) };
        case 'lose':
          if (seen.span !== undefined) return null;
          return { ...seen, lost: change.reason, renewedAt: snapshot, idleMs: 0 };
        case 'remove':
          return null;
      }
    });
  }

  /** Returns the previous row, and the commit timestamp, or the snapshot if nothing was written. */
  async #update(
    owner: string,
    signal: AbortSignal,
    update: RowUpdate,
  ): Promise<{ before: ProtectionRow | undefined; ts: Timestamp }> {
    const key = keyOf(owner);
    for (let tries = 1; ; tries++) {
      const txn = this.#kv.begin({ txnMaxBytes: TXN_BYTES, signal });
      try {
        const before = await protectionIn(txn, owner);
        const snapshot = must(txn.snapshotTs);
        const after = update(before, snapshot);
        if (after === before) return { before, ts: snapshot };
        await (after
          ? txn.put(key, encodeProtection(after), undefined)
          : txn.delete(key, undefined));
        return { before, ts: await txn.commit() };
      } catch (error) {
        const isConflict = error instanceof KvError && error.retry === 'transaction';
        if (!isConflict || tries >= TRIES_MAX) throw error;
      } finally {
        txn.rollback();
      }
    }
  }
}
