/**
 * The node's one budget for what SQL keeps in memory. It has three kinds of users:
 *
 *   statements   operators and their batches; what an operator does not release is released with its statement
 *   sessions     what a connection keeps between statements (session-memory.ts)
 *   caches       parsed statements and plans (cache-memory.ts)
 *
 * Sessions, caches and operators that can spill each stop short of the whole budget, so that none of them can keep other
 * statements from running.
 */
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';

/** From here on statements hold many rows, until they hold less than half of it. */
const MANY_BYTES = 2 << 20;
/** Operators spill when the budget is this full. */
const SPILL_FRACTION = 7 / 8;
/** The limit for all sessions together. */
const SESSIONS_FRACTION = 5 / 8;

export class NodeMemory {
  readonly bytesMax: number;
  readonly #onMany: (holdsMany: boolean) => void;
  #heldBytes = 0;
  #sessionBytes = 0;
  #holdsMany = false;
  /** Caches evict entries instead of asking for room. */
  cacheBytes = 0;

  /** `onMany` is told when statements begin to hold many rows, and when that is over. */
  constructor(bytesMax = Infinity, onMany: (holdsMany: boolean) => void = () => undefined) {
    this.bytesMax = bytesMax;
    this.#onMany = onMany;
  }

  /** Held by statements. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  get sessionBytes(): number {
    return this.#sessionBytes;
  }

  get #usedBytes(): number {
    return this.#heldBytes + this.#sessionBytes + this.cacheBytes;
  }

  shouldSpill(bytes: number): boolean {
    return this.#usedBytes + bytes > this.bytesMax * SPILL_FRACTION;
  }

  /** False: there is no room. */
  takeForSession(bytes: number): boolean {
    if (this.#sessionBytes + bytes > this.bytesMax * SESSIONS_FRACTION) return false;
    if (this.#usedBytes + bytes > this.bytesMax) return false;
    this.#sessionBytes += bytes;
    return true;
  }

  giveBackFromSession(bytes: number): void {
    this.#sessionBytes -= bytes;
  }

  /** For a statement that begins. */
  share(): StatementMemory {
    return new StatementMemory(this);
  }

  /** False: there is no room. */
  take(bytes: number): boolean {
    if (this.#usedBytes + bytes > this.bytesMax) return false;
    this.#heldBytes += bytes;
    if (this.#heldBytes >= MANY_BYTES) this.#noteMany(true);
    return true;
  }

  giveBack(bytes: number): void {
    this.#heldBytes -= bytes;
    if (this.#heldBytes < MANY_BYTES / 2) this.#noteMany(false);
  }

  #noteMany(holdsMany: boolean): void {
    if (holdsMany === this.#holdsMany) return;
    this.#holdsMany = holdsMany;
    this.#onMany(holdsMany);
  }
}

export function nodeIsFull({ bytesMax }: NodeMemory, what: string): SqlError {
  return new SqlError(SQLSTATE.OUT_OF_MEMORY, 'out of memory', {
    detail: `The statements of this node may hold ${bytesMax} bytes together, and the ${what} needs more.`,
    hint: 'Run it again when others have ended, or give the node more memory.',
  });
}

interface Closable {
  close(): void;
}

export class StatementMemory {
  readonly node: NodeMemory;
  #heldBytes = 0;
  #hasEnded = false;
  #closedAtEnd: Set<Closable> | undefined;
  /** How many batches hold a wide value, by its size. */
  #wideCounts: Map<number, number> | undefined;

  constructor(node: NodeMemory) {
    this.node = node;
  }

  /** What has a scratch file open, and perhaps no operator that would close it. */
  get closedAtEnd(): Set<Closable> {
    return (this.#closedAtEnd ??= new Set());
  }

  take(bytes: number): boolean {
    if (this.#hasEnded) return true;
    if (!this.node.take(bytes)) return false;
    this.#heldBytes += bytes;
    return true;
  }

  giveBack(bytes: number): void {
    if (this.#hasEnded) return;
    this.#heldBytes -= bytes;
    this.node.giveBack(bytes);
  }

  /**
   * As `take`, for a value that several batches may share. Values are told apart by their size, because comparing two
   * strings would read them in full.
   */
  holdWide(bytes: number): boolean {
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

  /** All of it goes back. Idempotent. */
  end(): void {
    this.#closedAtEnd?.forEach((each) => each.close());
    this.giveBack(this.#heldBytes);
    this.#hasEnded = true;
  }
}
