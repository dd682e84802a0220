/** The `BackupSnapshot` that RESTORE reads. It counts the bytes that have been read, for SHOW BACKUP JOBS. */
import type { Snapshot } from '../../../storage/backup/snapshot.ts';
import type { NodeId } from '../../../base/ids.ts';
import type { BackupCursor, BackupSnapshot } from '../../../base/kv/backups.ts';
import type { Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { cancellable } from './backup-host.ts';
import type { JobScheduler } from './job-scheduler.ts';
import type { Activity } from './questions.ts';

interface Opening {
  readonly location: string;
  readonly nodeId: NodeId;
  readonly ts: Timestamp;
  readonly endTs: Timestamp;
  readonly signal: AbortSignal;
}

export class OpenSnapshot implements BackupSnapshot {
  readonly ts: Timestamp;
  readonly endTs: Timestamp;
  readonly clusterId: string;
  readonly #snapshot: Snapshot;
  readonly #scheduler: JobScheduler;
  readonly #signal: AbortSignal;
  readonly #cursors = new Set<BackupCursor>();
  readonly #activity: Activity & { doneBytes: number; totalBytes: number };

  constructor(snapshot: Snapshot, scheduler: JobScheduler, opening: Opening) {
    const { location, nodeId, ts, endTs, signal } = opening;
    this.ts = ts;
    this.endTs = endTs;
    this.clusterId = snapshot.full.clusterId;
    this.#snapshot = snapshot;
    this.#scheduler = scheduler;
    this.#signal = signal;
    const progress = { resolved: undefined, doneBytes: 0, totalBytes: 0, error: undefined };
    this.#activity = { role: 'restore', location, nodeId, ...progress };
    scheduler.restores.add(this.#activity);
    void scheduler.announce();
  }

  read(spans: readonly Span[]): BackupCursor {
    const batches = this.#snapshot.read(spans);
    const activity = this.#activity;
    this.#snapshot.estimateSize(spans).then(
      (bytes) => (activity.totalBytes += bytes),
      // The read reports the same error.
      () => undefined,
    );
    const cursor: BackupCursor = {
      next: () =>
        cancellable(this.#signal, async () => {
          const { value } = await batches.next();
          if (value === undefined) this.#cursors.delete(cursor);
          else activity.doneBytes += value.sizeOf(0, value.count);
          return value ?? undefined;
        }),
      close: () => {
        this.#cursors.delete(cursor);
        batches.return().catch(() => undefined);
      },
    };
    this.#cursors.add(cursor);
    return cursor;
  }

  close(): void {
    for (const cursor of this.#cursors) cursor.close();
    this.#scheduler.restores.delete(this.#activity);
  }
}
