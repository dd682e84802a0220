/**
 * The sequence numbers that a session has taken from its own node's reserve, before a majority has confirmed that this
 * node still leads the sequence's range (READ-3). A plain INSERT takes such numbers, and so does a lone statement
 * (skipped-waits.ts). The commit verifies them, so neither waits. Anything else that could show one to the client waits
 * for the confirmation: a later query, an error, `RETURNING` in a block, or a change that reads their tables.
 */
import type { NonTransactionalRead, PendingConfirmation } from '../../../base/kv/confirmation.ts';
import { requireConfirmed } from '../../../base/kv/confirmation.ts';
import { appended } from '../../../base/short-list.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { ChangeProgram } from '../../plan/programs/change-program.ts';

export class UnconfirmedNumbers {
  /** The newest confirmation, which covers the earlier ones of its term. */
  pending: PendingConfirmation | undefined;
  #tableIds: number[] = [];
  readonly #forgetValues: () => void;

  /** `forgetValues` discards the session's `currval` and `lastval`. */
  constructor(forgetValues: () => void) {
    this.#forgetValues = forgetValues;
  }

  /** Returns the options for taking the numbers of a new row. */
  readFor(tableId: number): NonTransactionalRead {
    return { onPending: (pending) => this.#add(pending, tableId) };
  }

  #add(pending: PendingConfirmation, tableId: number): void {
    if (!this.#tableIds.includes(tableId)) this.#tableIds = appended(this.#tableIds, tableId);
    // A confirmation that is left from an earlier term has failed.
    if (this.pending !== undefined && this.pending.term !== pending.term) return;
    this.pending = pending;
    void pending.result.then((isConfirmed) => {
      if (isConfirmed && this.pending === pending) this.clear();
    });
  }

  /** Call this when the numbers are verified, or when their transaction is retried with new ones. */
  clear(): void {
    if (this.pending === undefined) return;
    this.pending = undefined;
    this.#tableIds = [];
  }

  /** Returns whether the success of a change says nothing about the numbers. */
  areHiddenFrom({ compiled: { change, table }, hasTriggers, isQuery }: ChangeProgram): boolean {
    if (change.returning.length > 0 || hasTriggers || isQuery) return false;
    const hasNumbers = (id: number): boolean => this.#tableIds.includes(id);
    if (table.foreignKeys.some((key) => hasNumbers(key.referencedTableId))) return false;
    return change.kind === 'insert' || (change.kind === 'update' && !hasNumbers(table.id));
  }

  /** Waits for the confirmation. If it fails, this throws an error after which the transaction cannot commit them. */
  *confirm(): Steps<void> {
    const { pending } = this;
    if (pending === undefined || isBroken('READ-3 seen')) return;
    try {
      yield* wait(requireConfirmed(pending));
    } catch (error) {
      this.#forgetValues();
      throw error;
    } finally {
      this.clear();
    }
  }

  /** Like `confirm`, for a transaction that is being rolled back anyway. Returns the error instead of throwing it. */
  *settle(): Steps<unknown> {
    try {
      yield* this.confirm();
      return undefined;
    } catch (error) {
      return error;
    }
  }
}
