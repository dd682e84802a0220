/**
 * The Ready loop of a node, which connects Raft, the shared log and the state machines. Each round does the following
 * for all ranges that have work:
 *
 * 1. It collects the `Ready` batches and sends the messages that need no sync. A leader thus replicates entries in
 *    parallel with its own disk write.
 * 2. It appends the new entries of all ranges to the log in one durable write (group commit).
 * 3. It applies the entries that are already committed.
 * 4. When the write is durable, it notifies Raft and sends the messages that had to wait (acknowledgements and votes).
 *
 * Invariants:
 * - An entry forwards the HLC before it is acknowledged. Its timestamp is covered by a clock ceiling that is written in
 *   the same sync or an earlier one (CLOCK-1).
 * - A failed sync terminates the node.
 */
import type { Env } from '../../base/env/env.ts';
import { appended } from '../../base/short-list.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO, maxTimestamp } from '../../base/timestamp.ts';
import type { RaftLogStore } from '../../storage/raftlog/raft-log-store.ts';
import type { ClockCeiling } from '../clock/clock-ceiling.ts';
import type { Hlc } from '../clock/hlc.ts';
import type { FlowControl } from './flow-control.ts';
import type { Persisting, RaftGroup } from './raft-group.ts';

interface LoopPorts {
  readonly env: Env;
  readonly log: RaftLogStore;
  readonly ceiling: ClockCeiling;
  readonly onFatal: (error: unknown) => void;
}

export class ReadyLoop {
  /** Called after each round. */
  onProgress: (() => void) | undefined;
  readonly #ports: LoopPorts;
  readonly #hlc: Hlc;
  readonly #flow: FlowControl;
  /** Groups to visit in the next round, without duplicates. */
  #dirty: RaftGroup[] = [];
  #isScheduled = false;
  #isStopped = false;

  constructor(ports: LoopPorts, hlc: Hlc, flow: FlowControl) {
    this.#ports = ports;
    this.#hlc = hlc;
    this.#flow = flow;
  }

  /** Queues the group for the next round. */
  schedule(group: RaftGroup): void {
    if (!group.isDirty) this.#dirty = appended(this.#dirty, group);
    group.isDirty = true;
    if (this.#isScheduled || this.#isStopped) return;
    this.#isScheduled = true;
    this.#ports.env.scheduler.defer(this.#runScheduled);
  }

  /**
   * Passes all of the group's unwritten entries and hard state to the log. This must precede a snapshot installation,
   * because the Raft node that is created afterwards assumes that they have been written.
   */
  saveLog(group: RaftGroup): void {
    while (group.hasWork()) {
      const taken = group.takeReady();
      if (taken !== undefined) this.#persist([taken]);
    }
  }

  /** No round starts afterward, and writes that are still pending are not acknowledged. */
  stop(): void {
    this.#isStopped = true;
  }

  readonly #runScheduled = (): void => {
    this.#isScheduled = false;
    this.#runReady();
  };

  #runReady(): void {
    if (this.#isStopped) return;
    const groups = this.#dirty;
    this.#dirty = [];
    for (const group of groups) group.isDirty = false;
    let persisting: Persisting[] = [];
    for (const group of groups) {
      const taken = group.takeReady();
      if (taken !== undefined) persisting = appended(persisting, taken);
    }
    if (persisting.length > 0 && this.#ports.log.isGroupCommit) this.#persist(persisting);
    else for (const each of persisting) this.#persist([each]);
    for (let i = 0; i < groups.length; i++) {
      const group = groups[i] as RaftGroup;
      group.applier.applyCommitted();
      group.replica.leaderState?.earlyReplies.sendDue(group.raft, group.state.appliedIndex);
      if (group.hasWork()) this.schedule(group);
    }
    this.#flow.update();
    this.onProgress?.();
  }

  #persist(persisting: readonly Persisting[]): void {
    const { log, ceiling, onFatal } = this.#ports;
    let newest: Timestamp = TS_ZERO;
    for (let i = 0; i < persisting.length; i++) {
      const taken = persisting[i] as Persisting;
      newest = maxTimestamp(newest, taken.newestTs);
    }
    if (!isBroken('CLOCK-2')) this.#hlc.forward(newest);
    const clockCeiling = ceiling.ceilingForBatch(newest);
    const ranges = persisting.map((taken) => taken.log);
    log.append({ ranges, clockCeiling }).then(() => {
      if (this.#isStopped) return;
      if (clockCeiling !== undefined) ceiling.onSynced(clockCeiling);
      for (let i = 0; i < persisting.length; i++) {
        const taken = persisting[i] as Persisting;
        taken.group.onPersisted(taken);
        this.schedule(taken.group);
      }
    }, onFatal);
  }
}
