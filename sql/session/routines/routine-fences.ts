/**
 * Checks the schema fences of routines, so that a transaction that begins after a routine was replaced never runs the old
 * version. With a snapshot, the local replica can usually answer. A replacement after the snapshot is concurrent with the
 * transaction, and reaches this node's cache before it is acknowledged (SCHEMA-2).
 */
import { indexPrefix, ROW_END } from '../../../base/kv/keyspace.ts';
import { KvError, SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import type { Key } from '../../../base/span.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import { SAFE_DEFAULTS_VERSION } from '../../../base/version.ts';

export interface RoutineVersion {
  readonly id: number;
  readonly version: number;
}

export interface FencePorts {
  readonly signal: AbortSignal;
  readonly shared: {
    readonly kv: Pick<KvClient, 'latestGet' | 'shortcuts' | 'clusterVersion'>;
    readonly catalogCache: { forget(id: number): void };
  };
}

export interface FencedBlock {
  readonly asOf: unknown;
  readonly txn: Pick<SessionTxn, 'snapshotTs' | 'matchesFence'>;
  uncheckedRoutines: RoutineVersion[] | undefined;
}

/** Throws `SchemaMismatch` if the routine has another version. */
export function* checkFence(
  { shared: { kv }, signal }: FencePorts,
  { txn, asOf }: FencedBlock,
  { id, version }: RoutineVersion,
): Steps<void> {
  const fenced = { key: (indexPrefix(id, 1) + ROW_END) as Key, table: { tableId: id, version } };
  const isAtSnapshot = txn.snapshotTs !== undefined && asOf === undefined && usesSnapshots(kv);
  if (isAtSnapshot && (yield* wait(txn.matchesFence(fenced)))) return;
  yield* wait(kv.latestGet(fenced.key, fenced.table, signal));
}

export function usesSnapshots(kv: FencePorts['shared']['kv']): boolean {
  return kv.shortcuts['snapshot-fences'] && kv.clusterVersion() >= SAFE_DEFAULTS_VERSION;
}

/** Checks the routines that a lone statement has begun before it had a snapshot. Throws a conflict if one is outdated. */
export function* checkBegunRoutines(ctx: FencePorts, block: FencedBlock): Steps<void> {
  for (const routine of block.uncheckedRoutines ?? []) {
    try {
      yield* checkFence(ctx, block, routine);
    } catch (error) {
      if (!(error instanceof SchemaMismatch)) throw error;
      ctx.shared.catalogCache.forget(routine.id);
      // A mismatch would restart only the innermost statement.
      throw new KvError('conflict', 'another transaction has replaced a routine that this one ran');
    }
  }
  block.uncheckedRoutines = undefined;
}
