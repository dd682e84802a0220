/**
 * Memory that a node keeps in addition to its SQL budget, so that a role that fills the budget cannot make the small
 * statements of other roles fail.
 *
 * The reserve consists of three equal shares. One is for all superusers together. The other two are for ordinary roles,
 * each of which may borrow at most one share. Only a statement or a session that needs at most one share in total may
 * borrow, and only while the budget is full.
 */

/** The size of one share, as a fraction of the budget. */
const SHARE_FRACTION = 1 / 16;
const ORDINARY_SHARES = 2;

/** The OID of an ordinary role, or all superusers. */
export type Borrower = number | 'superusers';

export class MemoryReserve {
  readonly shareBytes: number;
  /** Has entries only for current borrowers. */
  readonly #borrowed = new Map<Borrower, number>();
  #ordinaryBytes = 0;

  constructor(budgetBytes: number) {
    this.shareBytes = budgetBytes * SHARE_FRACTION;
  }

  get borrowedBytes(): number {
    return this.#ordinaryBytes + (this.#borrowed.get('superusers') ?? 0);
  }

  /** Returns false if `bytes` more would exceed what the borrower may have. */
  borrow(borrower: Borrower, bytes: number): boolean {
    if ((this.#borrowed.get(borrower) ?? 0) + bytes > this.shareBytes) return false;
    const ordinaryMax = ORDINARY_SHARES * this.shareBytes;
    if (borrower !== 'superusers' && this.#ordinaryBytes + bytes > ordinaryMax) return false;
    this.#add(borrower, bytes);
    return true;
  }

  repay(borrower: Borrower, bytes: number): void {
    this.#add(borrower, -bytes);
  }

  #add(borrower: Borrower, bytes: number): void {
    const total = (this.#borrowed.get(borrower) ?? 0) + bytes;
    if (total === 0) this.#borrowed.delete(borrower);
    else this.#borrowed.set(borrower, total);
    if (borrower !== 'superusers') this.#ordinaryBytes += bytes;
  }
}

/** What one statement or session has borrowed. It stays with the first borrower if the session changes its role. */
export class Loan {
  readonly #reserve: MemoryReserve;
  readonly #borrower: Borrower;
  #bytes = 0;

  constructor(reserve: MemoryReserve, borrower: Borrower) {
    this.#reserve = reserve;
    this.#borrower = borrower;
  }

  get isRepaid(): boolean {
    return this.#bytes === 0;
  }

  /** `heldBytes` is what the statement or session already has, from the budget and from this loan. */
  extend(bytes: number, heldBytes: number): boolean {
    const isSmall = heldBytes + bytes <= this.#reserve.shareBytes;
    if (!isSmall || !this.#reserve.borrow(this.#borrower, bytes)) return false;
    this.#bytes += bytes;
    return true;
  }

  /** Repays the loan from released memory. Returns the rest, which belongs to the budget. */
  repayFrom(bytes: number): number {
    const repaid = Math.min(bytes, this.#bytes);
    this.#bytes -= repaid;
    this.#reserve.repay(this.#borrower, repaid);
    return bytes - repaid;
  }
}
