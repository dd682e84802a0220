/** Decides when the vector indexes of a table are measured, and rebuilds them one at a time (vector-retraining.ts). */
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { ScratchFiles } from '../../base/scratch.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { isVectorIndex } from '../catalog/tables/vector-indexes.ts';
import { type NodeMemory, StatementMemory } from '../exec/node-memory.ts';
import {
  type RetrainingPorts,
  finishReplacement,
  retrainIfDue,
} from '../objects/table/indexes/vector-retraining.ts';
import { isBeingLoaded } from '../objects/table/indexes/load-records.ts';
import { NO_SESSION } from '../programs/no-session.ts';
import type { SessionEnv } from '../exec/session-env.ts';
import type { TableMaintenance } from './table-maintenance.ts';
import { threshold } from '../../base/thresholds.ts';

/** An index is measured again after this many changes, or this share of its rows if that is more. */
const CHANGES_MIN = threshold('vector-upkeep.CHANGES_MIN', 200, 2);
const CHANGED_SHARE = 0.2;
const SORT_BYTES = threshold('vector-upkeep.SORT_BYTES', 16 << 20, 1024);

export interface UpkeepPorts {
  readonly kv: KvClient;
  readonly env: SessionEnv;
  readonly scratch: ScratchFiles | undefined;
  readonly memory: NodeMemory;
  readonly catalogCache: { forgetOlder(id: number, version: number): void };
}

export class VectorUpkeep {
  readonly #ports: UpkeepPorts;
  readonly #signal: AbortSignal;
  /** For each table with vector indexes, a summary of its change counts when they were last measured. */
  readonly #measured = new Map<number, string>();
  #isBusy = false;

  constructor(ports: UpkeepPorts, signal: AbortSignal) {
    this.#ports = ports;
    this.#signal = signal;
  }

  forget(tableId: number): void {
    this.#measured.delete(tableId);
  }

  /** Does nothing while it works on another table. */
  async maintain(
    table: TableDescriptor,
    { changes, afterCount, analyses }: TableMaintenance,
  ): Promise<void> {
    const indexes = table.indexes.filter(isVectorIndex);
    if (this.#isBusy || indexes.length === 0) return;
    // If this node's garbage sweeper drops an abandoned build, no invalidation reaches this node's cache.
    if (indexes.some(({ isBuilding }) => isBuilding)) {
      this.#ports.catalogCache.forgetOlder(table.id, Infinity);
      return;
    }
    const steps = indexes.map(({ id, training }) => [
      id,
      Math.floor(changes / Math.max(CHANGES_MIN.value, CHANGED_SHARE * (training?.rows ?? 0))),
    ]);
    const summary = [afterCount, analyses?.count, steps].join();
    if (this.#measured.get(table.id) === summary) return;
    this.#isBusy = true;
    const ports = this.#portsFor(table);
    try {
      for (const index of indexes) {
        // A rebuild would make an online schema change start over.
        if (await isBeingLoaded(ports.kv, ports.signal, table.id)) return;
        // TRUNCATE or a rewrite completes a replacement that is being built.
        if (index.replacesOid === undefined) await retrainIfDue(ports, table, index);
        else await finishReplacement(ports, table.id, index);
      }
      this.#measured.set(table.id, summary);
    } finally {
      ports.memory?.end();
      this.#isBusy = false;
    }
  }

  #portsFor(table: TableDescriptor): RetrainingPorts {
    const { kv, env, scratch, memory, catalogCache } = this.#ports;
    const sleep = (ms: number): Promise<void> =>
      new Promise((resolve) => env.scheduler.after(ms, resolve));
    let sinceMs = env.clock.monotonicMs();
    return {
      kv,
      scratch,
      sleep,
      memory: new StatementMemory(memory, () => 'superusers'),
      signal: this.#signal,
      workMemBytes: SORT_BYTES.value,
      // Only the errors of unique indexes show values.
      format: NO_SESSION,
      slice: { spentMs: () => env.clock.monotonicMs() - sinceMs },
      // A time slice is about as long as this pause, so the work takes half of a core.
      pause: () => sleep(1).then(() => void (sinceMs = env.clock.monotonicMs())),
      onChange: () => catalogCache.forgetOlder(table.id, Infinity),
    };
  }
}
