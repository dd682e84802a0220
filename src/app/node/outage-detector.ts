/**
 * Detects that a node that has started cannot serve any statement. Every statement needs a majority of the quorum
 * clock's acceptors, and the leader of the range that stores the catalog. Other ranges do not count: a load balancer
 * must not drop all nodes because one table is unavailable. A full disk counts, and so does a hung one if other nodes
 * work without it.
 *
 * An outage is reported only after a grace period in responsive time, so that an election or a stall does not count. It
 * ends as soon as its cause does. While the cluster is healthy, the detector only reads local state, and sends nothing.
 */
import type { NodeId } from '../../../base/ids.ts';
import { pointSpan } from '../../../base/span.ts';
import type { Env } from '../../../base/env/env.ts';
import { CATALOG_SPAN } from '../../../base/kv/keyspace.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { QuorumClock } from '../../../cluster/clock/quorum-clock.ts';
import type { DiskMonitor } from '../../../cluster/space/disk-monitor.ts';
import type { Store } from '../../../cluster/store/store.ts';
import type { MajorityMonitor } from '../../../cluster/transport/majority-monitor.ts';
import type { DiskStallMonitor } from './disk-stall-monitor.ts';
import type { Gateway } from './gateway.ts';

/** Longer than an election, and shorter than the time for which a statement waits for a leader or for the clock. */
const OUTAGE_AFTER_MS = 3000;
/** The local state may be stale. If it shows no leader for this long, the detector asks the range. */
const PROBE_AFTER_MS = 1500;
const NO_CATALOG_LEADER = 'this node cannot reach a leader of the range that stores the catalog';

interface OutagePorts {
  readonly env: Env;
  readonly majority: MajorityMonitor;
  readonly clock: QuorumClock;
  readonly store: Store;
  readonly diskStalls: DiskStallMonitor;
  readonly disks: Pick<DiskMonitor, 'isUnfit'>;
  readonly self: NodeId;
  readonly gateway: Pick<Gateway, 'kv' | 'router'>;
  /** True for this node, and for the peers that it can reach. */
  readonly isUp: (node: NodeId) => boolean;
}

export class OutageDetector {
  readonly #ports: OutagePorts;
  /** The oldest unfinished clock round at the last check, and when a check first saw it. */
  #round: { readonly number: number; readonly sinceMs: number } | undefined;
  #leaderlessSinceMs: number | undefined;
  #isProbing = false;
  #logged: string | undefined;

  constructor(ports: OutagePorts) {
    this.#ports = ports;
  }

  /** Says why the node cannot serve. Undefined if it can. */
  get outage(): string | undefined {
    const { majority, clock, diskStalls } = this.#ports;
    if (majority.isPartitioned) return 'this node cannot reach a majority of the cluster';
    if (diskStalls.isOvertaken) return 'the disk of this node does not respond';
    const { disks, self } = this.#ports;
    if (disks.isUnfit)
      return `the disk of node ${self} is full, so its replicas fall behind: free some space on it, or enlarge it`;
    const isClockStuck =
      this.#hasLasted(this.#round?.sinceMs, OUTAGE_AFTER_MS) &&
      this.#round?.number === clock.oldestOpenRound;
    if (isClockStuck) return 'no majority of the quorum clock answers this node';
    if (this.#hasLasted(this.#leaderlessSinceMs, OUTAGE_AFTER_MS) && !this.#seesCatalogLeader())
      return this.#catalogDiskError()?.message ?? NO_CATALOG_LEADER;
    return undefined;
  }

  #catalogDiskError(): KvError | undefined {
    const { router } = this.#ports.gateway;
    return router.fullReplicasOf(router.find(CATALOG_SPAN.start));
  }

  /** Must be called periodically once the node has started. */
  check(): void {
    const { env, clock, majority } = this.#ports;
    const nowMs = env.responsive.nowMs();
    const number = clock.oldestOpenRound;
    if (number === undefined) this.#round = undefined;
    else if (number !== this.#round?.number) this.#round = { number, sinceMs: nowMs };
    if (this.#seesCatalogLeader()) this.#leaderlessSinceMs = undefined;
    else this.#leaderlessSinceMs ??= nowMs;
    const isProbeDue = this.#hasLasted(this.#leaderlessSinceMs, PROBE_AFTER_MS);
    if (isProbeDue && !this.#isProbing && !majority.isPartitioned) void this.#probe();
    this.#logChange();
  }

  #hasLasted(sinceMs: number | undefined, forMs: number): boolean {
    return sinceMs !== undefined && this.#ports.env.responsive.nowMs() - sinceMs >= forMs;
  }

  /**
   * A node without a replica knows the leader from gossip and from its own requests. Neither tells it when that leader
   * steps down. A majority of the voters must therefore be up too, and only a probe ends a long time without a leader.
   */
  #seesCatalogLeader(): boolean {
    const { store, gateway, isUp } = this.#ports;
    const group = store.groupAt(CATALOG_SPAN.start);
    const isInDoubt =
      group?.raft.isLeaderless ?? this.#hasLasted(this.#leaderlessSinceMs, PROBE_AFTER_MS);
    // A full replica votes, but its leader serves only if the replica takes the first entry of the term.
    if (isInDoubt || this.#catalogDiskError() !== undefined) return false;
    const { rangeId, replicas } =
      group?.state.descriptor ?? gateway.router.find(CATALOG_SPAN.start);
    const leader = group === undefined ? gateway.router.leaderOf(rangeId) : group.raft.leader;
    return (
      leader !== undefined && isUp(leader) && replicas.filter(isUp).length * 2 > replicas.length
    );
  }

  /** Only a serving leader describes its range. The reply also updates the router's cache. */
  async #probe(): Promise<void> {
    this.#isProbing = true;
    try {
      const { signal } = new AbortController();
      await this.#ports.gateway.kv.listRanges(pointSpan(CATALOG_SPAN.start), signal);
      this.#leaderlessSinceMs = undefined;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
    } finally {
      this.#isProbing = false;
    }
  }

  #logChange(): void {
    const { log } = this.#ports.env;
    const reason = this.outage;
    if (reason === this.#logged) return;
    this.#logged = reason;
    if (reason === undefined) log.info({}, 'node: ready again');
    else log.warn({ reason }, 'node: not ready');
  }
}
