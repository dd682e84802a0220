/**
 * Backups for tests of RESTORE on `LocalKv`. That store keeps all versions, so its history serves as a continuous
 * backup, whatever location a statement names.
 */
import type { BackupCursor, Backups } from '../../base/kv/backups.ts';
import type { KvRow } from '../../base/kv/kv-txn.ts';
import type { PackedRows } from '../../base/packed-rows.ts';
import { packRows } from '../../base/packed-rows.ts';
import type { Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { LocalKv, LocalKvOptions } from './local-kv.ts';
import type { Harness } from './sql-harness.ts';
import { harnessOver, makeHarness } from './sql-harness.ts';

const PART_ROWS = 100;

export interface HistoryOptions {
  /** The store that was backed up. Defaults to the new one. */
  readonly source?: LocalKv;
  /** Runs before the backup returns these rows. It may throw or wait. */
  readonly beforeRows?: (rows: PackedRows) => Promise<void> | undefined;
}

/** Returns sessions on a new store, which can restore from a store's history. */
export function restoringHarness(history: HistoryOptions = {}, options?: LocalKvOptions): Harness {
  const { kv, time } = makeHarness(options);
  return harnessOver(kv, time, undefined, undefined, backupsOf(history.source ?? kv, history));
}

/** Returns a backup service that can only open the history of `source`. */
export function backupsOf(source: LocalKv, history: HistoryOptions): Backups {
  const backups = {
    clockOf: () => Promise.resolve(undefined),
    open(_location, { asOf }) {
      const endTs = source.now();
      const ts = asOf ?? endTs;
      return Promise.resolve({
        ts,
        endTs,
        clusterId: 'local',
        read: (spans) => cursorOver(partsOf(source, spans, ts), history),
        close: () => undefined,
      });
    },
  } satisfies Pick<Backups, 'clockOf' | 'open'>;
  return backups as unknown as Backups;
}

function partsOf(source: LocalKv, spans: readonly Span[], ts: Timestamp): PackedRows[] {
  return spans.flatMap((span) => {
    const rows: KvRow[] = [];
    source.visit(span, ts, false, (key, value) => rows.push({ key, value }) > 0);
    return Array.from({ length: Math.ceil(rows.length / PART_ROWS) }, (_, i) =>
      packRows(rows.slice(i * PART_ROWS, (i + 1) * PART_ROWS)),
    );
  });
}

function cursorOver(parts: PackedRows[], { beforeRows }: HistoryOptions): BackupCursor {
  return {
    async next() {
      const rows = parts.shift();
      if (rows !== undefined) await beforeRows?.(rows);
      return rows;
    },
    close: () => undefined,
  };
}
