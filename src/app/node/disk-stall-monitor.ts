/**
 * Detects that a write to the Raft log does not return, and gives up the node's leaderships. Raft alone would keep such
 * a leader, because heartbeats need no disk, although it cannot apply any further entry.
 *
 * A leader steps down only if its followers commit a new entry promptly without it. So a range keeps its leader if all
 * its disks are slow, or if no other majority exists. A leadership transfer is not possible, because its `handover`
 * entry must first be applied here. The node cannot win an election meanwhile, because a candidate stores its vote first.
 *
 * If only the engine hangs, the Raft log still works. The node then transfers its leaderships to peers whose engines
 * work, and tells all peers not to offer it any.
 */
import type { Env } from '../../../base/env/env.ts';
import type { NodeId } from '../../../base/ids.ts';
import { MESSAGES } from '../../../cluster/protocol/peer-messages.ts';
import type { Transport } from '../../../cluster/transport/transport.ts';
import type { RaftGroup } from '../../../cluster/store/raft-group.ts';
import type { Store } from '../../../cluster/store/store.ts';
import type { RaftLogStore } from '../../../storage/raftlog/raft-log-store.ts';
import { THRESHOLDS } from '../admin/findings.ts';
import type { DurableState } from './durable-state.ts';

/** The other replicas count as prompt if they commit an entry within this many checks, which is one second. */
const PROBE_CHECKS = 2;
/** A leader steps down if its transfer takes more checks than this. */
const TRANSFER_CHECKS = 4;
/** A peer's report of a hung engine is valid for this long. The peer repeats it at every check. */
const REPORT_MS = 3000;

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
  readonly #mvcc: DurableState['mvcc'];
  readonly #transport: Transport;
  /** When each peer last reported a hung engine. */
  readonly #reportedMs = new Map<NodeId, number>();
  #stall: Stall | undefined;
  #stateStall: { readonly calls: object; readonly sinceMs: number } | undefined;
  #wasStateHung = false;
  /** For how many checks each transfer has been under way. */
  #transfers = new Map<RaftGroup, number>();

  constructor(env: Env, { log, engine, mvcc }: DurableState, store: Store, transport: Transport) {
    this.#env = env;
    this.#log = log;
    this.#engine = engine;
    this.#store = store;
    this.#mvcc = mvcc;
    this.#transport = transport;
    transport.register(MESSAGES.diskHung, (_, { from }) => {
      this.#reportedMs.set(from, env.responsive.nowMs());
    });
  }

  isHungAt(peer: NodeId): boolean {
    return this.#reportedMs.has(peer);
  }

  /** For how long the current write has been seen waiting, or 0. */
  get stallMs(): number {
    const stall = this.#stall;
    if (stall === undefined || stall.write !== this.#log.pendingWrite) return 0;
    return this.#env.responsive.nowMs() - stall.sinceMs;
  }

  /** For how long a read or batch of the engine has been seen waiting, or 0. */
  get stateStallMs(): number {
    const stall = this.#stateStall;
    if (stall === undefined || stall.calls !== this.#engine.watchCalls()) return 0;
    return this.#env.responsive.nowMs() - stall.sinceMs;
  }

  /** True if the disk hangs while other nodes make progress. */
  get isOvertaken(): boolean {
    if (this.#stall?.isOvertaken === true) return true;
    return this.#wasStateHung && this.#transport.peersUp().some((peer) => !this.isHungAt(peer));
  }

  /** Must be called twice per second. */
  check(): void {
    this.#checkLog();
    this.#checkState();
  }

  #checkState(): void {
    const { log, responsive } = this.#env;
    const nowMs = responsive.nowMs();
    for (const [peer, atMs] of this.#reportedMs)
      if (nowMs - atMs > REPORT_MS) this.#reportedMs.delete(peer);
    const calls = this.#engine.watchCalls();
    if (calls !== this.#stateStall?.calls) this.#stateStall = calls && { calls, sinceMs: nowMs };
    const isHung = this.stateStallMs >= THRESHOLDS.stateStallMs;
    if (isHung && !this.#wasStateHung) log.warn({}, 'disk: the storage engine does not respond');
    if (!isHung && this.#wasStateHung) log.info({}, 'disk: responding again');
    this.#wasStateHung = isHung;
    if (!isHung) {
      this.#transfers.clear();
      return;
    }
    for (const peer of this.#transport.peersUp())
      this.#transport.cast(peer, MESSAGES.diskHung, null);
    // A transfer that cannot write its entry would only stop the range from serving reads.
    if (this.stallMs < THRESHOLDS.diskStallMs) this.#transferLeaderships();
    // Commits that wait for room in the memtable must learn of their new leaders.
    this.#mvcc.wakeWaiters();
  }

  /** A `handover` entry can wait behind an entry that needs the engine, such as a large commit. */
  #transferLeaderships(): void {
    const groups = this.#store.transferLeaderships(() => true);
    this.#transfers = new Map(
      groups.map((group) => [group, (this.#transfers.get(group) ?? 0) + 1]),
    );
    for (const [group, checks] of this.#transfers) if (checks > TRANSFER_CHECKS) group.stepDown();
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
