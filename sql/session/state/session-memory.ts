/**
 * Counts what one session keeps between statements against the node's memory: prepared statements, portals, settings,
 * savepoints, temporary tables and notifications. Everything is released when the session ends.
 */
import { heapHasRoomFor } from '../../../base/heap-gauge.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Borrower } from '../../exec/memory-reserve.ts';
import { Loan } from '../../exec/memory-reserve.ts';
import { NodeMemory, StatementMemory } from '../../exec/node-memory.ts';
import type { CurrentUser } from './session-user.ts';

/** Memory is taken in steps of this size. The first step is free, so that a client can work on a full node. */
const STEP_BYTES = 32 << 10;
/**
 * The fraction of the node's memory that one session may keep. It is less than the limit for all sessions, to leave
 * room for the others.
 */
const SESSION_FRACTION = 1 / 2;

export class SessionMemory {
  readonly #node: NodeMemory;
  readonly #borrower: () => Borrower;
  #loan: Loan | undefined;
  #bytes = 0;
  #takenBytes = 0;
  #hasEnded = false;

  constructor(node = new NodeMemory(), borrower: () => Borrower = () => 'superusers') {
    this.#node = node;
    this.#borrower = borrower;
  }

  /** Creates the memory account of a new statement. */
  forStatement(): StatementMemory {
    return new StatementMemory(this.#node, this.#borrower);
  }

  get bytesMax(): number {
    return this.#node.bytesMax * SESSION_FRACTION;
  }

  /** Reserves `bytes`. Returns false if there is not enough memory. */
  take(bytes: number): boolean {
    const missing = this.#bytes + bytes - STEP_BYTES - this.#takenBytes;
    if (missing > 0 && !this.#hasEnded) {
      const more = Math.ceil(missing / STEP_BYTES) * STEP_BYTES;
      const fits = this.#takenBytes + more <= this.bytesMax && heapHasRoomFor(more);
      if (!fits || !(this.#node.takeForSession(more) || this.#borrow(more))) return false;
      this.#takenBytes += more;
    }
    this.#bytes += bytes;
    return true;
  }

  #borrow(bytes: number): boolean {
    if (this.#loan?.isRepaid !== false) this.#loan = new Loan(this.#node.reserve, this.#borrower());
    return this.#loan.extend(bytes, this.#takenBytes);
  }

  /**
   * Reserves `bytes`, or fails with an out-of-memory error. `what` names the object in the message, such as 'a cursor'.
   */
  takeOrThrow(bytes: number, what: string): void {
    if (this.take(bytes)) return;
    throw new SqlError(SQLSTATE.OUT_OF_MEMORY, 'out of memory', {
      detail: `There is not enough memory for ${what} of ${bytes} bytes. This session already uses ${this.#bytes} bytes.`,
      hint: 'Release prepared statements, cursors, settings or temporary tables, or give the node more memory with --memory.',
    });
  }

  giveBack(bytes: number): void {
    this.#bytes -= bytes;
    const needed = Math.max(0, Math.ceil(this.#bytes / STEP_BYTES) - 1) * STEP_BYTES;
    if (needed < this.#takenBytes) this.#shrinkTo(needed);
  }

  end(): void {
    this.#hasEnded = true;
    this.#shrinkTo(0);
  }

  #shrinkTo(bytes: number): void {
    const released = this.#takenBytes - bytes;
    this.#node.giveBackFromSession(this.#loan?.repayFrom(released) ?? released);
    this.#takenBytes = bytes;
  }
}

/**
 * Returns the role whose share of the reserve a session uses. That is its session user, so that SET ROLE gives it no
 * further shares. A superuser's session that has switched to an ordinary role counts as that role.
 */
export function borrowerOf({
  user,
  sessionUser,
}: Record<'user' | 'sessionUser', CurrentUser>): Borrower {
  const { oid, isSuperuser } = sessionUser.isSuperuser ? user : sessionUser;
  return isSuperuser ? 'superusers' : oid;
}
