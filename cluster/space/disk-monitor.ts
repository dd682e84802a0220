/**
 * Rejects new data before a disk is full. Each node measures its *room*: the free space minus its reserve and minus
 * what the next checkpoint will write. It reports that to its peers, so every gateway knows the room at all replicas of
 * a key. In a large cluster, the reports travel by gossip until the room is below `SHORT_BYTES`.
 *
 * A write needs room at each replica whose node is up. Deletions may also use most of the reserve. This protects only
 * availability. Measurements are up to 100 ms old, and a node whose disk does fill up still exits safely (LOG-2).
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
/** After this time, a commit is reflected in the measurements of all its replicas. */
const SETTLE_MS = 300;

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
}

export class DiskMonitor {
  readonly #ports: DiskMonitorPorts;
  /** The latest reports of the live nodes that have less than `AMPLE_BYTES` available, including this node. */
  readonly #reports = new Map<NodeId, SpaceReport & { readonly atMs: number }>();
  #leastBytes = Infinity;
  #freeBytes = Infinity;
  #lastReport = { roomBytes: Infinity, isFreeing: false, atMs: -Infinity };
  /** The bytes of this gateway's commits that the measurements may not reflect yet. */
  #admittedBytes = 0;
  #wasNearlyFull = false;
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
    return this.isNearlyFullAt(this.#ports.self);
  }

  /* ---------- all disks ---------- */

  /**
   * Returns true if the node's disk is nearly full. This starts before small writes are rejected, because large ones
   * already are.
   */
  isNearlyFullAt(node: NodeId): boolean {
    const room = this.#reports.get(node);
    return room !== undefined && room.roomBytes < room.reserveBytes / 4;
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
    for (const node of replicas) {
      const room = this.#reports.get(node);
      if (room === undefined) continue;
      const share = write === 'delete' ? DELETION_SHARE : room.isFreeing ? FREEING_SHARE : 0;
      if (txnBytes * COPIES >= room.roomBytes + room.reserveBytes * share)
        throw diskFullError(node, write);
    }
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
    const roomAt = (node: NodeId): number => this.#reports.get(node)?.roomBytes ?? Infinity;
    const startMs = clock.monotonicMs();
    for (;;) {
      const crowded = replicas.find((node) => this.#admittedBytes + cost >= roomAt(node));
      if (crowded === undefined) break;
      this.check(replicas, txnBytes, 'put');
      const full = replicas.find((node) => cost >= roomAt(node));
      const maxMs = full === undefined ? QUEUE_MAX_MS : WAIT_MAX_MS;
      if (clock.monotonicMs() - startMs > maxMs) throw diskFullError(full ?? crowded, 'put');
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
    this.#freeBytes = space.freeBytes;
    const room = { roomBytes, reserveBytes, isFreeing: isFreeing(roomBytes) };
    this.#note(self, room);
    if (this.isNearlyFull !== this.#wasNearlyFull) {
      this.#wasNearlyFull = this.isNearlyFull;
      env.log.warn(room, this.isNearlyFull ? 'disk: nearly full' : 'disk: enough free space again');
    }
    const atMs = env.clock.monotonicMs();
    const hasChanged =
      Math.abs(roomBytes - this.#lastReport.roomBytes) > Math.abs(roomBytes) / 32 ||
      room.isFreeing !== this.#lastReport.isFreeing;
    const { gossip } = this.#ports;
    const isGossiped = gossip.isSparse && roomBytes >= SHORT_BYTES;
    const intervalMs = isGossiped ? 2 * gossip.reportMs : REPORT_MS;
    if (roomBytes >= AMPLE_BYTES || (!hasChanged && atMs - this.#lastReport.atMs < intervalMs))
      return;
    this.#lastReport = { ...room, atMs };
    if (isGossiped) gossip.report(TOPICS.diskRoom, room);
    else for (const peer of peers()) transport.cast(peer, MESSAGES.diskRoom, room);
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

function diskFullError(node: NodeId, write: 'put' | 'delete'): KvError {
  const what = write === 'put' ? 'new data' : 'this many deletions in one transaction';
  return new KvError('disk_full', `the disk of node ${node} has too little free space for ${what}`);
}
