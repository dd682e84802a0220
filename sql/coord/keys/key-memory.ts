/**
 * Charges everything that etcd's API holds on a node to the SQL budget. Each use is limited to a fraction of the
 * budget. So large responses leave room for small calls, and all calls leave room for SQL. While SQL fills the budget,
 * small calls borrow from its reserve, together as one ordinary role.
 */
import type { Timer } from '../../../base/kv/shared-feed/change-source.ts';
import { Loan } from '../../exec/memory-reserve.ts';
import type { NodeMemory } from '../../exec/node-memory.ts';

const TOTAL_FRACTION = 7 / 8;
/** Above this total, only small calls get more memory. */
const LARGE_FRACTION = 3 / 4;
const CONNECTIONS_FRACTION = 1 / 4;
const STREAMS_FRACTION = 3 / 8;
const READS_FRACTION = 1 / 8;
const BACKLOGS_FRACTION = 1 / 8;
const PRIVATE_FEEDS_FRACTION = 1 / 8;
/** What the largest response leaves for its own request and its reads. */
const HEADROOM_FRACTION = 1 / 32;
const KEY_READ_BYTES_MIN = 256 * 1024;
/** The estimate for a read halves after about 700 smaller values. */
const VALUE_DECAY = 0.999;
/** No role has this OID. */
const BORROWER = -1;
const WAIT_MAX_MS = 15_000;
const POLL_MS = 10;

/** The memory of one use. */
export class MemoryPool {
  bytes = 0;
  readonly bytesMax: number;
  readonly #node: NodeMemory;
  readonly #total: { bytes: number };
  /** Memory that outlives calls counts as the memory of sessions. */
  readonly #isKept: boolean;
  readonly #loan: Loan;

  constructor(node: NodeMemory, total: { bytes: number }, fraction: number, isKept = false) {
    this.bytesMax = node.bytesMax * fraction;
    this.#node = node;
    this.#total = total;
    this.#isKept = isKept;
    this.#loan = new Loan(node.reserve, BORROWER);
  }

  /** Returns false if the memory is not available. */
  take(bytes: number, isSmall: boolean): boolean {
    const node = this.#node;
    const totalMax = node.bytesMax * (isSmall ? TOTAL_FRACTION : LARGE_FRACTION);
    if (this.bytes + bytes > this.bytesMax || this.#total.bytes + bytes > totalMax) return false;
    const isTaken = this.#isKept ? node.takeForSession(bytes) : node.take(bytes);
    if (!isTaken && !(isSmall && this.#loan.extend(bytes, 0))) return false;
    this.bytes += bytes;
    this.#total.bytes += bytes;
    return true;
  }

  giveBack(bytes: number): void {
    if (bytes === 0) return;
    this.bytes -= bytes;
    this.#total.bytes -= bytes;
    const rest = this.#loan.isRepaid ? bytes : this.#loan.repayFrom(bytes);
    if (this.#isKept) this.#node.giveBackFromSession(rest);
    else this.#node.giveBack(rest);
  }
}

export interface TimePorts {
  readonly clock: { monotonicMs(): number };
  readonly scheduler: {
    after(delayMs: number, fn: () => void): Timer;
    defer(fn: () => void): void;
  };
}

interface MemoryWaiter {
  /** Tries to get the memory. Returns whether the wait is over. */
  poll(isLate: boolean): boolean;
}

export class KeyMemory {
  readonly budgetBytes: number;
  /** The most that large calls can have together. */
  readonly largeBytesMax: number;
  readonly connections: MemoryPool;
  /** Open streams, lock waits and watches, and the shared feed. */
  readonly streams: MemoryPool;
  /** Requests, responses that are being built, and output that clients have not read. */
  readonly calls: MemoryPool;
  /** Events that wait for a slow client. */
  readonly backlogs: MemoryPool;
  /** The feeds of watches that are behind the shared one. */
  readonly privateFeeds: MemoryPool;
  /** Measures the output again. Until then, output that has left the node is still charged. */
  measureOutput: () => void = () => undefined;
  readonly #reads: MemoryPool;
  readonly #node: NodeMemory;
  readonly #total = { bytes: 0 };
  readonly #ports: TimePorts;
  /** The deadline of each waiter, in order of arrival. */
  readonly #waiters = new Map<MemoryWaiter, number>();
  readonly #queuedReads = new Set<{ readonly bytes: number; start(charged: number): void }>();
  #readCount = 0;
  /** The size of the largest value of the last few reads. */
  #recentValueBytes = 0;
  #outputBytes = 0;
  #chargedOutputBytes = 0;

  constructor(node: NodeMemory, ports: TimePorts) {
    const total = this.#total;
    this.budgetBytes = node.bytesMax;
    this.largeBytesMax = node.bytesMax * LARGE_FRACTION;
    this.connections = new MemoryPool(node, total, CONNECTIONS_FRACTION, true);
    this.streams = new MemoryPool(node, total, STREAMS_FRACTION, true);
    this.calls = new MemoryPool(node, total, TOTAL_FRACTION);
    this.backlogs = new MemoryPool(node, total, BACKLOGS_FRACTION);
    this.privateFeeds = new MemoryPool(node, total, PRIVATE_FEEDS_FRACTION);
    this.#reads = new MemoryPool(node, total, READS_FRACTION);
    this.#node = node;
    this.#ports = ports;
  }

  get readBytesMax(): number {
    return this.#reads.bytesMax;
  }

  /** The most that one response can get while the connections, streams and SQL sessions stay as they are. */
  get responseBytesMax(): number {
    const { bytesMax, sessionBytes } = this.#node;
    const lastingBytes = this.connections.bytes + this.streams.bytes;
    const bytes = Math.min(this.largeBytesMax - lastingBytes, bytesMax - sessionBytes);
    return Math.floor(bytes - bytesMax * HEADROOM_FRACTION);
  }

  /** The most that one response can get by waiting for the other calls to finish. */
  get attainableBytes(): number {
    const freeBytes = Math.min(this.largeBytesMax - this.#total.bytes, this.#node.freeBytes);
    const bytes = freeBytes + this.calls.bytes + this.#reads.bytes;
    return Math.floor(bytes - this.budgetBytes * HEADROOM_FRACTION);
  }

  /** The memory for the read of one key, whose size is unknown in advance. */
  get keyReadBytes(): number {
    return Math.max(KEY_READ_BYTES_MIN, this.#recentValueBytes);
  }

  noteValue(bytes: number): void {
    this.#recentValueBytes = Math.max(bytes, Math.floor(this.#recentValueBytes * VALUE_DECAY));
  }

  /** Whether a call or a watch waits for memory, or there is output beyond the limits. */
  get isShort(): boolean {
    return this.#waiters.size > 0 || this.unchargedOutputBytes > 0;
  }

  get outputBytes(): number {
    return this.#outputBytes;
  }

  /** Output exists already, so it cannot be refused. While a part of it is not charged, nothing large is admitted. */
  get unchargedOutputBytes(): number {
    return this.#outputBytes - this.#chargedOutputBytes;
  }

  setOutput(bytes: number): void {
    this.#outputBytes = bytes;
    const more = this.unchargedOutputBytes;
    if (more < 0) this.calls.giveBack(-more);
    if (more <= 0 || this.calls.take(more, true)) this.#chargedOutputBytes = bytes;
  }

  takeForCall(bytes: number, isSmall: boolean): boolean {
    if (this.#tryForCall(bytes, isSmall)) return true;
    this.measureOutput();
    return this.#tryForCall(bytes, isSmall);
  }

  /** Polls `waiter` until its wait is over. Memory is freed in too many places to wake it from there. */
  addWaiter(waiter: MemoryWaiter): void {
    const { clock, scheduler } = this.#ports;
    this.#waiters.set(waiter, clock.monotonicMs() + WAIT_MAX_MS);
    if (this.#waiters.size === 1) scheduler.after(POLL_MS, this.#poll);
  }

  /**
   * Waits until a read whose reply may have `bytes` can start. One read always can, so reads are never refused. Pass
   * the result to `endRead`, and do not begin another read before that.
   */
  beginRead(bytes: number): number | Promise<number> {
    const charged = this.#queuedReads.size === 0 ? this.#admitRead(bytes) : undefined;
    return charged ?? new Promise((start) => this.#queuedReads.add({ bytes, start }));
  }

  endRead(chargedBytes: number): void {
    this.#readCount--;
    this.#reads.giveBack(chargedBytes);
    if (this.#queuedReads.size === 0) return;
    for (const read of this.#queuedReads) {
      const charged = this.#admitRead(read.bytes);
      if (charged === undefined) return;
      this.#queuedReads.delete(read);
      read.start(charged);
    }
  }

  #admitRead(bytes: number): number | undefined {
    const isCharged = this.#reads.take(bytes, false);
    if (!isCharged && this.#readCount > 0) return undefined;
    this.#readCount++;
    return isCharged ? bytes : 0;
  }

  #tryForCall(bytes: number, isSmall: boolean): boolean {
    return (isSmall || this.unchargedOutputBytes === 0) && this.calls.take(bytes, isSmall);
  }

  readonly #poll = (): void => {
    const { clock, scheduler } = this.#ports;
    const nowMs = clock.monotonicMs();
    for (const [waiter, deadlineMs] of this.#waiters)
      if (waiter.poll(nowMs >= deadlineMs)) this.#waiters.delete(waiter);
    if (this.#waiters.size > 0) scheduler.after(POLL_MS, this.#poll);
  };
}
