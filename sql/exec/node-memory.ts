/**
 * What the statements of a node hold together, so that many that are each within `work_mem` do not end the process. An
 * operator asks for room as it grows and gives it back when it is closed; what it has forgotten goes back with the statement.
 */

/** From here on statements hold many rows, until they hold less than half of it. */
const MANY_BYTES = 2 << 20;

export class NodeMemory {
  readonly bytesMax: number;
  readonly #onMany: (holdsMany: boolean) => void;
  #heldBytes = 0;
  #holdsMany = false;

  /** `onMany` is told when statements begin to hold many rows, and when that is over. */
  constructor(bytesMax = Infinity, onMany: (holdsMany: boolean) => void = () => undefined) {
    this.bytesMax = bytesMax;
    this.#onMany = onMany;
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** For a statement that begins, or for what a session keeps. */
  share(): StatementMemory {
    return new StatementMemory(this);
  }

  /** False: there is no room. */
  take(bytes: number): boolean {
    if (this.#heldBytes + bytes > this.bytesMax) return false;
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

interface Closable {
  close(): void;
}

export class StatementMemory {
  readonly node: NodeMemory;
  #heldBytes = 0;
  #hasEnded = false;
  #closedAtEnd: Set<Closable> | undefined;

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

  /** All of it goes back. Idempotent. */
  end(): void {
    this.#closedAtEnd?.forEach((each) => each.close());
    this.giveBack(this.#heldBytes);
    this.#hasEnded = true;
  }
}
