/**
 * Detects that a write to the Raft log does not return, and gives up the node's leaderships. Raft alone would keep such
 * a leader, because heartbeats need no disk, although it cannot apply any further entry.
 *
 * A leader steps down only if its followers commit a new entry promptly without it. So a range keeps its leader if all
 * its disks are slow, or if no other majority exists. A leadership transfer is not possible, because its `handover`
 * entry must first be applied here. The node cannot win an election meanwhile, because a candidate stores its vote first.
 *
 * A stalled write to the engine is only measured. If its disk hangs, the next write to the Raft log stalls too.
 */
import type { Env } from '../../../base/env/env.ts';
import type { RaftGroup } from '../../../cluster/store/raft-group.ts';
import type { Store } from '../../../cluster/store/store.ts';
import type { RaftLogStore } from '../../../storage/raftlog/raft-log-store.ts';
import { THRESHOLDS } from '../admin/findings.ts';
import type { DurableState } from './durable-state.ts';

/** The other replicas count as prompt if they commit an entry within this many checks, which is one second. */
const PROBE_CHECKS = 2;

interface Stall {
  readonly write: number;
  /** In responsive time, so that a pause of the process does not count. */
  readonly sinceMs: number;
  /** The last log index of each range at the start of the current probe. */
  readonly lastIndexes: Map<RaftGroup, number>;
  checkCount: number;
  isOvertaken: boolean;
}

export class DiskStallMonitor {
  readonly #env: Env;
  readonly #log: RaftLogStore;
  readonly #store: Store;
  readonly #engine: DurableState['engine'];
  #stall: Stall | undefined;
  #stateStall: Pick<Stall, 'write' | 'sinceMs'> | undefined;

  constructor(env: Env, { log, engine }: DurableState, store: Store) {
    this.#env = env;
    this.#log = log;
    this.#engine = engine;
    this.#store = store;
  }

  /** For how long the current write has been seen waiting, or 0. */
  get stallMs(): number {
    const stall = this.#stall;
    if (stall === undefined || stall.write !== this.#log.pendingWrite) return 0;
    return this.#env.responsive.nowMs() - stall.sinceMs;
  }

  /** For how long the engine's current batch has been seen waiting, or 0. */
  get stateStallMs(): number {
    const stall = this.#stateStall;
    if (stall === undefined || stall.write !== this.#engine.pendingWrite) return 0;
    return this.#env.responsive.nowMs() - stall.sinceMs;
  }

  /** True if the disk hangs while other nodes make progress. */
  get isOvertaken(): boolean {
    return this.#stall?.isOvertaken === true;
  }

  /** Must be called twice per second. */
  check(): void {
    const write = this.#engine.pendingWrite;
    if (write !== undefined && write !== this.#stateStall?.write)
      this.#stateStall = { write, sinceMs: this.#env.responsive.nowMs() };
    this.#checkLog();
  }

  #checkLog(): void {
    const { log, responsive } = this.#env;
    const write = this.#log.pendingWrite;
    if (write !== this.#stall?.write) {
      if ((this.#stall?.checkCount ?? 0) > 0) log.info({}, 'disk: responding again');
      this.#stall =
        write === undefined
          ? undefined
          : {
              write,
              sinceMs: responsive.nowMs(),
              lastIndexes: new Map(),
              checkCount: 0,
              isOvertaken: false,
            };
    }
    const stall = this.#stall;
    if (stall === undefined || this.stallMs < THRESHOLDS.diskStallMs) return;
    if (stall.checkCount === 0) log.warn({}, 'disk: a write to the Raft log does not return');
    for (const [group, index] of stall.lastIndexes) {
      if (group.isRetired || group.raft.commitIndex <= index) continue;
      stall.isOvertaken = true;
      if (group.raft.isLeader) group.stepDown();
    }
    if (stall.checkCount++ % PROBE_CHECKS === 0) this.#probe(stall);
  }

  #probe({ lastIndexes }: Stall): void {
    lastIndexes.clear();
    for (const group of this.#store.groups()) {
      const { isLeader, lastIndex, commitIndex } = group.raft;
      lastIndexes.set(group, lastIndex);
      if (!isLeader || commitIndex < lastIndex) continue;
      group.wake();
      group.proposeMark();
    }
  }
}
