/**
 * Rejects new data before a disk is full. Each node measures its *room*: the free space minus its reserve and minus
 * what the next checkpoint will write. It reports that to its peers, so every gateway knows the room at all replicas of
 * a key. In a large cluster, the reports travel by gossip until the room is below `SHORT_BYTES`.
 *
 * A write needs room at a majority of its replicas. Deletions may also use most of the reserve.
 *
 * A node that lacks room keeps following its ranges until half of its reserve is used. So disks of one size fill up
 * together, and all get the deletions that free them. Beyond that the node is *full*, provided that a majority has
 * room. It then gives up its leaderships, and takes no entries of the ranges that can commit without it.
 *
 * A node is *exhausted* if it has no space even for the entries of a range that needs it. That range cannot commit, so
 * the gateways fail its writes before they are proposed.
 *
 * This protects only availability. Measurements are up to 100 ms old, and a node whose disk has no byte left for a
 * write still exits safely (LOG-2).
 */
import type { NodeId } from '../../base/ids.ts';
import type { Env } from '../../base/env/env.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { Gossip } from '../gossip/gossip.ts';
import { TOPICS } from '../protocol/gossip-topics.ts';
import type { DiskSpace } from '../placement/disk-space.ts';
import type { Transport } from '../transport/transport.ts';
import { reserveOf } from './disk-shares.ts';
import type { SpaceReport } from '../protocol/bodies/placement.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import { type WaitingSession, sessionWait } from '../../base/waits.ts';

const MIB = 2 ** 20;
/** With more available disk space than this, a node measures rarely and sends no reports. */
const AMPLE_BYTES = 16 * 1024 * MIB;
/** With less available disk space than this, a node keeps its log and its memtable small. */
const SHORT_BYTES = 256 * MIB;
/** With less available disk space than this, every write is checked, including single rows. */
const TIGHT_BYTES = 64 * MIB;
/**
 * Space amplification of a write: one copy in the log, one in the engine, and temporarily a second one in the engine.
 */
const COPIES = 3;
/** The share of the reserve that deletions may use; a transaction up to `SMALL_BYTES` may always delete. */
const DELETION_SHARE = 0.9;
const SMALL_BYTES = MIB;
/** A node becomes full when it has used the first share of its reserve, and stays so until it uses only the second. */
const FULL_SHARE = 0.5;
const RESUME_SHARE = 0.25;
/** The smallest log segment and its spares. */
const LAST_BYTES = 3 * MIB;
const BACKLOG_BYTES_MIN = MIB / 16;
/** Commits smaller than this fraction of the available disk space are not tracked individually. */
const UNCOUNTED_SHARE = 1 / 4096;
/**
 * `FREEING_SHARE` is the fraction of its reserve that a node is expected to free when it reports `isFreeing`. A commit
 * waits up to `WAIT_MAX_MS` for that space.
 */
const FREEING_SHARE = 0.5;
const WAIT_MAX_MS = 10_000;
/** How long a commit that would fit alone waits for the other commits of its gateway. */
const QUEUE_MAX_MS = 60_000;
const MEASURE_MS = 100;
const REPORT_MS = 1000;
const FORGET_MS = 5000;
/** A node stays exhausted for this long after a refusal. Leaders offer their entries and snapshots more often. */
const REFUSAL_MS = 2000;
/** After this time, a commit is reflected in the measurements of all its replicas. */
const SETTLE_MS = 300;
const NO_NODES: readonly NodeId[] = [];

export interface DiskMonitorPorts {
  readonly env: Env;
  readonly self: NodeId;
  readonly transport: Pick<Transport, 'register' | 'cast' | 'isUp'>;
  readonly gossip: Pick<Gossip, 'isSparse' | 'reportMs' | 'report' | 'onReport'>;
  readonly peers: () => readonly NodeId[];
  readonly space: () => DiskSpace;
  /** The estimated bytes that the next checkpoint will write. */
  readonly unflushedBytes: () => number;
  readonly isFreeing: (roomBytes: number) => boolean;
  /** Returns the voters of each range that has a replica on this node. */
  readonly voterSets: () => readonly (readonly NodeId[])[];
  readonly onFull: () => void;
}

type TimedReport = SpaceReport & { readonly atMs: number };

export class DiskMonitor {
  /** Raft reads these two for every message. */
  isFull = false;
  isInReserve = false;
  /** Whether this node is full, exhausted, or the only reachable one that lacks space. */
  isUnfit = false;
  /** Whether the free space would be gone within a second, at the rate since the previous measurement. */
  isFillingFast = false;
  readonly #ports: DiskMonitorPorts;
  /** The latest reports of the live nodes that have less than `AMPLE_BYTES` available, including this node. */
  readonly #reports = new Map<NodeId, TimedReport>();
  #leastBytes = Infinity;
  #freeBytes = Infinity;
  #lastReport: TimedReport = {
    roomBytes: Infinity,
    reserveBytes: 0,
    isFreeing: false,
    isFull: false,
    atMs: -Infinity,
  };
  /** The bytes of this gateway's commits that the measurements may not reflect yet. */
  #admittedBytes = 0;
  /** The space that the entries since the last measurement need. */
  #takenBytes = 0;
  #wasNearlyFull = false;
  /** The monotonic time at which this node became full. */
  #fullSinceMs: number | undefined;
  #refusedAtMs = -Infinity;
  #isStopped = false;

  constructor(ports: DiskMonitorPorts) {
    this.#ports = ports;
    ports.transport.register(MESSAGES.diskRoom, (body, { from }) => this.#note(from, body));
    ports.gossip.onReport(TOPICS.diskRoom, (node, room) => this.#note(node, room));
  }

  start(): void {
    if (this.#isStopped) return;
    const space = this.#ports.space();
    // Simulated and in-memory disks have no size.
    if (space.sizeBytes === 0) return;
    this.#measure(space);
    const pauseMs = this.roomBytes < AMPLE_BYTES ? MEASURE_MS : REPORT_MS;
    this.#ports.env.scheduler.after(pauseMs, () => this.start());
  }

  stop(): void {
    this.#isStopped = true;
  }

  /* ---------- this node's disk ---------- */

  get freeBytes(): number {
    return this.#freeBytes;
  }

  get roomBytes(): number {
    return this.#reports.get(this.#ports.self)?.roomBytes ?? Infinity;
  }

  get isShort(): boolean {
    return this.roomBytes < SHORT_BYTES;
  }

  get isNearlyFull(): boolean {
    return isNearlyFull(this.#reports.get(this.#ports.self));
  }

  /** Whether this node takes no entries of a range, because it is full and the other voters can commit without it. */
  standsAside(voters: readonly NodeId[]): boolean {
    return this.isFull && this.#isMajority(voters, (node) => !this.isFullAt(node));
  }

  /**
   * Returns false if entries of this size might use the disk's last bytes. The gateways have checked only that a
   * majority has room, and a replica that has fallen behind gets its whole backlog once the others need it. That must
   * leave space for the next checkpoint. Other entries need only the log, so that elections and deletions go on.
   */
  tryTake(bytes: number): boolean {
    const report = this.#reports.get(this.#ports.self);
    if (report === undefined) return true;
    const taken = this.#takenBytes + bytes * COPIES;
    const isBacklog = this.isFull && bytes > BACKLOG_BYTES_MIN;
    const freeBytes = isBacklog ? report.roomBytes + report.reserveBytes : this.#freeBytes;
    if (taken <= freeBytes - LAST_BYTES) {
      this.#takenBytes = taken;
      return true;
    }
    // Entries that would fit alone are taken after the next measurement.
    if (bytes * COPIES > freeBytes - LAST_BYTES) this.#noteRefusal();
    return false;
  }

  /** A full node takes no snapshot. A leader offers it one only if the range needs the node. */
  tryTakeSnapshot(): boolean {
    if (this.isFull) this.#noteRefusal();
    return !this.isFull;
  }

  #noteRefusal(): void {
    this.#refusedAtMs = this.#ports.env.clock.monotonicMs();
  }

  /** Whether this node's disk is one of those that leave a range without a majority that has space. */
  get isInNearlyFullRange(): boolean {
    return this.isNearlyFull && this.#ports.voterSets().some((each) => this.isNearlyFullIn(each));
  }

  /* ---------- all disks ---------- */

  isFullAt(node: NodeId): boolean {
    return this.#reports.get(node)?.isFull === true;
  }

  /** Whether a range needs a replica whose disk is nearly full. */
  isNearlyFullIn(replicas: readonly NodeId[]): boolean {
    return this.#blockers(replicas, isNearlyFull).length > 0;
  }

  /** Returns the exhausted replicas that keep a range from committing, if it would have a majority with them. */
  exhaustedIn(replicas: readonly NodeId[]): readonly NodeId[] {
    return this.isTight ? this.#needed(replicas, (room) => room.isExhausted === true) : NO_NODES;
  }

  /** Like `exhaustedIn`, but includes full replicas. They explain an outage, but do not always cause one. */
  fullIn(replicas: readonly NodeId[]): readonly NodeId[] {
    return this.#needed(replicas, (room) => room.isFull || room.isExhausted === true);
  }

  #needed(replicas: readonly NodeId[], lacksRoom: (report: SpaceReport) => boolean): NodeId[] {
    return this.#isMajority(replicas, () => true) ? this.#blockers(replicas, lacksRoom) : [];
  }

  /** Returns the replicas that lack room, or none if the others are a majority. */
  #blockers(replicas: readonly NodeId[], lacksRoom: (report: SpaceReport) => boolean): NodeId[] {
    const lacking = replicas.filter((node) => {
      const report = this.#reports.get(node);
      return report !== undefined && lacksRoom(report);
    });
    return this.#isMajority(replicas, (node) => !lacking.includes(node)) ? [] : lacking;
  }

  #isMajority(replicas: readonly NodeId[], counts: (node: NodeId) => boolean): boolean {
    const { self, transport } = this.#ports;
    const counted = replicas.filter(
      (node) => (node === self || transport.isUp(node)) && counts(node),
    );
    return counted.length * 2 > replicas.length;
  }

  /** Whether writes must avoid the fast paths, which do not check disk space. */
  get isTight(): boolean {
    return this.#leastBytes < TIGHT_BYTES;
  }

  /** Whether a transaction of this size fits on every node. If not, `check` decides. */
  fitsEverywhere(txnBytes: number): boolean {
    return txnBytes * COPIES < this.#leastBytes;
  }

  /** Throws `disk_full` unless a transaction of this size may put, or delete, a key with these replicas. */
  check(replicas: readonly NodeId[], txnBytes: number, write: 'put' | 'delete'): void {
    if (write === 'delete' && txnBytes <= SMALL_BYTES) return;
    const full = this.#blockers(replicas, (room) => {
      const share = write === 'delete' ? DELETION_SHARE : room.isFreeing ? FREEING_SHARE : 0;
      return txnBytes * COPIES >= room.roomBytes + room.reserveBytes * share;
    });
    if (full.length > 0) throw diskFullError(full, write);
  }

  /** Whether a commit of this size has to go through `admit`. */
  isCounted(txnBytes: number): boolean {
    return txnBytes * COPIES >= this.#leastBytes * UNCOUNTED_SHARE;
  }

  /**
   * Counts a commit of new data once it fits beside the other commits of this gateway, until the returned function is
   * called. The commit waits, up to a deadline, while those commits are not yet measured or a node is freeing space.
   * `checkLive` throws to cancel the wait.
   */
  async admit(
    replicas: readonly NodeId[],
    txnBytes: number,
    { session, checkLive }: { session?: WaitingSession; checkLive: () => void },
  ): Promise<() => void> {
    const { scheduler, clock } = this.#ports.env;
    const cost = txnBytes * COPIES;
    const startMs = clock.monotonicMs();
    for (;;) {
      const crowded = this.#blockers(
        replicas,
        (room) => this.#admittedBytes + cost >= room.roomBytes,
      );
      if (crowded.length === 0) break;
      this.check(replicas, txnBytes, 'put');
      const full = this.#blockers(replicas, (room) => cost >= room.roomBytes);
      const maxMs = full.length === 0 ? QUEUE_MAX_MS : WAIT_MAX_MS;
      if (clock.monotonicMs() - startMs > maxMs)
        throw diskFullError(full.length === 0 ? crowded : full, 'put');
      await sessionWait(session, 'disk wait', scheduler.sleep(MEASURE_MS));
      checkLive();
    }
    this.#admittedBytes += cost;
    return () => void scheduler.after(SETTLE_MS, () => (this.#admittedBytes -= cost));
  }

  #measure(space: DiskSpace): void {
    const { env, self, transport, peers, unflushedBytes, isFreeing } = this.#ports;
    const reserveBytes = reserveOf(space);
    const roomBytes = space.freeBytes - reserveBytes - unflushedBytes();
    this.isFillingFast =
      this.#freeBytes < Infinity &&
      (this.#freeBytes - space.freeBytes) * (1000 / MEASURE_MS) > space.freeBytes;
    this.#freeBytes = space.freeBytes;
    this.#takenBytes = 0;
    this.isInReserve = roomBytes < 0;
    const isFull = this.#isFullWith(-roomBytes / reserveBytes);
    const atMs = env.clock.monotonicMs();
    const isWorstOff = isFull || (-roomBytes / reserveBytes > FULL_SHARE && this.#peersHaveRoom());
    const isExhausted =
      (isWorstOff && space.freeBytes <= LAST_BYTES) ||
      (this.isInReserve && atMs - this.#refusedAtMs < REFUSAL_MS);
    this.isUnfit = isWorstOff || isExhausted;
    const room = { roomBytes, reserveBytes, isFreeing: isFreeing(roomBytes), isFull, isExhausted };
    this.#note(self, room);
    if (isFull !== this.isFull) {
      this.isFull = isFull;
      this.#fullSinceMs = isFull ? env.clock.monotonicMs() : undefined;
      env.log.warn(
        room,
        isFull ? 'disk: full; the replicas fall behind' : 'disk: the replicas catch up',
      );
      if (isFull) this.#ports.onFull();
    }
    if (this.isNearlyFull !== this.#wasNearlyFull) {
      this.#wasNearlyFull = this.isNearlyFull;
      env.log.warn(room, this.isNearlyFull ? 'disk: nearly full' : 'disk: enough free space again');
    }
    const hasChanged =
      Math.abs(roomBytes - this.#lastReport.roomBytes) > Math.abs(roomBytes) / 32 ||
      room.isFreeing !== this.#lastReport.isFreeing ||
      isFull !== this.#lastReport.isFull ||
      isExhausted !== this.#lastReport.isExhausted;
    const { gossip } = this.#ports;
    const isGossiped = gossip.isSparse && roomBytes >= SHORT_BYTES;
    const intervalMs = isGossiped ? 2 * gossip.reportMs : REPORT_MS;
    if (roomBytes >= AMPLE_BYTES || (!hasChanged && atMs - this.#lastReport.atMs < intervalMs))
      return;
    this.#lastReport = { ...room, atMs };
    if (isGossiped) gossip.report(TOPICS.diskRoom, room);
    else for (const peer of peers()) transport.cast(peer, MESSAGES.diskRoom, room);
  }

  /**
   * A node that has fallen behind stays full when the others fill up too, because it has no room to catch up. That
   * begins only after `FORGET_MS`, because the reports of nodes that have filled up together may be late.
   */
  #isFullWith(usedShare: number): boolean {
    const { env, self, voterSets } = this.#ports;
    if (usedShare <= (this.isFull ? RESUME_SHARE : FULL_SHARE)) return false;
    if (env.clock.monotonicMs() - (this.#fullSinceMs ?? Infinity) > FORGET_MS) return true;
    const hasRoom = (node: NodeId): boolean => node !== self && this.#hasRoomAt(node);
    return voterSets().some((each) => this.#isMajority(each, hasRoom));
  }

  #peersHaveRoom(): boolean {
    const { peers, transport } = this.#ports;
    const up = peers().filter((peer) => transport.isUp(peer));
    return up.length > 0 && up.every((peer) => this.#hasRoomAt(peer));
  }

  #hasRoomAt(node: NodeId): boolean {
    return (this.#reports.get(node)?.roomBytes ?? Infinity) > 0;
  }

  #note(from: NodeId, room: SpaceReport): void {
    this.#reports.set(from, { ...room, atMs: this.#ports.env.clock.monotonicMs() });
    this.forgetSilent();
  }

  /** Drops the reports of unreachable or silent nodes, so that they do not block writes. Called periodically. */
  forgetSilent(): void {
    const { env, self, transport, gossip } = this.#ports;
    const now = env.clock.monotonicMs();
    const forgetMs = FORGET_MS + (gossip.isSparse ? 2 * gossip.reportMs : 0);
    this.#leastBytes = Infinity;
    for (const [node, room] of this.#reports) {
      const isSilent = node !== self && (!transport.isUp(node) || now - room.atMs > forgetMs);
      if (isSilent || room.roomBytes >= AMPLE_BYTES) this.#reports.delete(node);
      else this.#leastBytes = Math.min(this.#leastBytes, room.roomBytes);
    }
  }
}

/** This starts before small writes are rejected, because large ones already are. */
function isNearlyFull(report: SpaceReport | undefined): boolean {
  return report !== undefined && report.roomBytes < report.reserveBytes / 4;
}

function diskFullError(nodes: readonly NodeId[], write: 'put' | 'delete'): KvError {
  const what = write === 'put' ? 'new data' : 'this many deletions in one transaction';
  const disks =
    nodes.length === 1
      ? `the disk of node ${nodes.join()} has`
      : `the disks of nodes ${nodes.join(', ')} have`;
  return new KvError('disk_full', `${disks} too little free space for ${what}`);
}
