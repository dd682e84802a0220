/**
 * The assumption that this node was still a range's leader when it answered a read (READ-3). An entry of the same term
 * that commits later proves that. So if the transaction writes to the range, its prepare names the term. Otherwise the
 * commit waits for the confirmation.
 */
import type { PendingConfirmation } from '../../../base/kv/confirmation.ts';
import { requireConfirmed } from '../../../base/kv/confirmation.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Span } from '../../../base/span.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import type { Assumptions } from './assumptions.ts';
import type { Participants } from './participants.ts';
import type { Refusal } from './vote.ts';

export class UnconfirmedRead implements Assumptions {
  #pending: PendingConfirmation | undefined;
  /** The range whose vote verifies the read in the current attempt. */
  #range: Span | undefined;

  constructor(pending: PendingConfirmation) {
    this.#pending = pending;
  }

  /** Returns a promise if the next attempt has no vote that could verify the read. */
  beforeAttempt(
    router: Pick<RangeRouter, 'byId'>,
    writes: { touches(span: Span): boolean },
  ): Promise<void> | undefined {
    if (this.#pending === undefined) return undefined;
    const range = router.byId(this.#pending.rangeId);
    this.#range = range !== undefined && writes.touches(range) ? range : undefined;
    return this.#range === undefined ? this.confirm() : undefined;
  }

  addTo(participants: Participants): void {
    if (this.#pending === undefined || this.#range === undefined || isBroken('READ-3')) return;
    const { rangeId, term } = this.#pending;
    participants.at(this.#range.start).ledIn = { rangeId, term };
  }

  mayHaveCaused({ reason }: Refusal): boolean {
    return this.#pending !== undefined && reason === 'invalid';
  }

  async confirm(): Promise<void> {
    if (this.#pending !== undefined) await requireConfirmed(this.#pending);
    this.#pending = undefined;
  }

  /** A replay uses the same numbers again, so the assumption stays. */
  rollbackTo(): void {
    return undefined;
  }
}
