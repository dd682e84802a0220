/**
 * The node-wide memory budget for SQL. It has six kinds of users:
 *
 * - Statements: operators and their batches. Memory that an operator does not release is released with its statement.
 * - Sessions: what a connection keeps between statements (session-memory.ts).
 * - Busy connections: a fixed amount each, for the many small buffers and objects that are not charged one by one.
 * - Caches: plans, descriptors and more (cache-memory.ts). They are evicted when another user needs their memory.
 * - Backup jobs: their buffers and listings (job-memory.ts).
 * - The counts of each table's scans and rows (usage-counts.ts).
 *
 * Sessions, caches and operators that can spill are each limited to a fraction of the budget, so that none of them can
 * starve other statements. When the budget is full, small statements and sessions borrow from a reserve
 * (memory-reserve.ts).
 *
 * A statement may overdraw a full budget in proportion to what it has. So when many grow at once, the smaller ones fail
 * first, and the largest one finishes. Otherwise the retries of the others would take every byte that is released.
 */
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Borrower } from './memory-reserve.ts';
import { Loan, MemoryReserve } from './memory-reserve.ts';
import { CacheMemory } from '../../base/cache/cache-memory.ts';
import { threshold } from '../../base/thresholds.ts';

/**
 * `onMany(true)` is called when statements hold this much memory, and `onMany(false)` when they drop below half of it.
 * Each operator reserves whole mebibytes, so a lower value would make a statement with a few thousand rows pay for early
 * garbage collections (nursery.ts).
 */
const HIGH_USAGE_BYTES = threshold('node-memory.HIGH_USAGE_BYTES', 6 << 20, 1024);
/** Operators spill when the budget is this full. */
const SPILL_FRACTION = 7 / 8;
/** The fraction of the budget that all sessions together may use. */
const SESSIONS_FRACTION = 5 / 8;
/** Busy connections are never refused. They leave the rest of the budget, so that some long statements still run. */
const CONNECTION_BYTES = 96 << 10;
const CONNECTIONS_FRACTION = 2 / 3;
/** Caches keep this much of the connections' part. Without plans, a node is slowest when it has the most work. */
const KEPT_CACHES_FRACTION = 1 / 32;
/** A statement's overdraft, as a fraction of its own memory. It never exceeds the memory of the other statements. */
const OVERDRAFT_FRACTION = 1 / 4;

export class NodeMemory {
  readonly bytesMax: number;
  readonly reserve: MemoryReserve;
  readonly caches: CacheMemory;
  readonly #onUsageChange: (holdsMany: boolean) => void;
  #heldBytes = 0;
  #sessionBytes = 0;
  #isUsageHigh = false;
  /** Bytes used by backup jobs. They update this field directly, even if the budget is full. */
  backupBytes = 0;
  /** Bytes used by the counts of tables. They are neither refused nor evicted, because they cannot be rebuilt. */
  usageBytes = 0;
  /** The connections whose request is queued, or has had to wait. */
  busyConnections = 0;

  /** `onMany` is called when statement memory rises to `HIGH_USAGE_BYTES`, and again when it falls below half of that. */
  constructor(bytesMax = Infinity, onMany: (holdsMany: boolean) => void = () => undefined) {
    this.bytesMax = bytesMax;
    this.reserve = new MemoryReserve(bytesMax);
    this.caches = new CacheMemory(bytesMax, () => this.#cacheRoomOf(this.freeBytes));
    this.#onUsageChange = onMany;
  }

  /** Bytes held by running statements. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  get sessionBytes(): number {
    return this.#sessionBytes;
  }

  get cacheBytes(): number {
    return this.caches.bytes;
  }

  /** Includes the memory of caches, because they can be evicted. */
  get freeBytes(): number {
    return this.#limitBytes - this.#usedBytes;
  }

  get #usedBytes(): number {
    return this.#heldBytes + this.#sessionBytes + this.backupBytes + this.usageBytes;
  }

  get #limitBytes(): number {
    const { bytesMax, busyConnections } = this;
    return (
      bytesMax -
      Math.min(busyConnections * CONNECTION_BYTES, Math.floor(bytesMax * CONNECTIONS_FRACTION))
    );
  }

  shouldSpill(bytes: number): boolean {
    return this.#usedBytes + bytes > this.#limitBytes * SPILL_FRACTION;
  }

  /** Reserves memory for a session. Returns false if it does not fit. */
  takeForSession(bytes: number): boolean {
    if (this.#sessionBytes + bytes > this.bytesMax * SESSIONS_FRACTION) return false;
    if (!this.#makeRoom(bytes)) return false;
    this.#sessionBytes += bytes;
    return true;
  }

  giveBackFromSession(bytes: number): void {
    this.#sessionBytes -= bytes;
  }

  /** Reserves memory for a statement that has `ownBytes` already. Returns false if it does not fit. */
  take(bytes: number, ownBytes = 0): boolean {
    const overdraftBytes = Math.min(ownBytes * OVERDRAFT_FRACTION, this.#heldBytes - ownBytes);
    if (!this.#makeRoom(bytes, Math.max(0, overdraftBytes))) return false;
    this.#heldBytes += bytes;
    if (this.#heldBytes >= HIGH_USAGE_BYTES.value) this.#setUsageHigh(true);
    return true;
  }

  giveBack(bytes: number): void {
    this.#heldBytes -= bytes;
    if (this.#heldBytes < HIGH_USAGE_BYTES.value / 2) this.#setUsageHigh(false);
  }

  #makeRoom(bytes: number, overdraftBytes = 0): boolean {
    const leftBytes = this.freeBytes - bytes;
    if (leftBytes < -overdraftBytes) return false;
    this.caches.shrinkTo(this.#cacheRoomOf(leftBytes));
    return true;
  }

  #cacheRoomOf(freeBytes: number): number {
    const keptBytes = Math.min(
      this.busyConnections * CONNECTION_BYTES,
      this.bytesMax * KEPT_CACHES_FRACTION,
    );
    return Math.max(freeBytes, keptBytes);
  }

  #setUsageHigh(holdsMany: boolean): void {
    if (holdsMany === this.#isUsageHigh) return;
    this.#isUsageHigh = holdsMany;
    this.#onUsageChange(holdsMany);
  }
}

export function nodeIsFull({ bytesMax }: NodeMemory, what: string): SqlError {
  return new SqlError(SQLSTATE.OUT_OF_MEMORY, 'out of memory', {
    detail: `All statements on this node share ${bytesMax} bytes, and not enough is left for the ${what}.`,
    hint: 'Retry when fewer statements are running, or give the node more memory with --memory.',
  });
}

interface Closable {
  close(): void;
}

export class StatementMemory {
  readonly node: NodeMemory;
  readonly #borrower: () => Borrower;
  #loan: Loan | undefined;
  #heldBytes = 0;
  #hasEnded = false;
  #closedAtEnd: Set<Closable> | undefined;
  /** Maps the size of each wide value to the number of batches that hold it. */
  #wideCounts: Map<number, number> | undefined;

  constructor(node: NodeMemory, borrower: () => Borrower) {
    this.node = node;
    this.#borrower = borrower;
  }

  /**
   * Objects to close when the statement ends. They own scratch files, and may have no operator that would close them.
   */
  get closedAtEnd(): Set<Closable> {
    return (this.#closedAtEnd ??= new Set());
  }

  take(bytes: number): boolean {
    if (this.#hasEnded) return true;
    if (!this.node.take(bytes, this.#heldBytes) && !this.#borrow(bytes)) return false;
    this.#heldBytes += bytes;
    return true;
  }

  #borrow(bytes: number): boolean {
    if (this.#loan?.isRepaid !== false) this.#loan = new Loan(this.node.reserve, this.#borrower());
    return this.#loan.extend(bytes, this.#heldBytes);
  }

  giveBack(bytes: number): void {
    if (this.#hasEnded) return;
    this.#heldBytes -= bytes;
    this.node.giveBack(this.#loan === undefined ? bytes : this.#loan.repayFrom(bytes));
  }

  /**
   * Reserves memory for a wide value, only once if several batches share it. Values are identified by their size,
   * because comparing two strings would read them in full.
   */
  retainWide(bytes: number): boolean {
    const count = this.#wideCounts?.get(bytes) ?? 0;
    if (count === 0 && !this.take(bytes)) return false;
    (this.#wideCounts ??= new Map()).set(bytes, count + 1);
    return true;
  }

  releaseWide(bytes: number): void {
    const count = this.#wideCounts?.get(bytes) ?? 0;
    if (count > 1) this.#wideCounts?.set(bytes, count - 1);
    else if (this.#wideCounts?.delete(bytes) === true) this.giveBack(bytes);
  }

  /** Closes the objects in `closedAtEnd` and releases all memory of the statement. Idempotent. */
  end(): void {
    this.#closedAtEnd?.forEach((each) => each.close());
    this.giveBack(this.#heldBytes);
    this.#hasEnded = true;
  }
}
