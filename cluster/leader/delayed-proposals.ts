/**
 * A leader's entries that no request is waiting for: the decisions of commits, and `forget` entries. They are proposed
 * just before the range's next entry, and so share its appends and syncs. The log therefore has all entries in the
 * order in which they were evaluated. A request that meets a decided prepare record must wait for it and not fail.
 * `Replica.waitForHolder` then proposes the entries at once.
 */
import type { Scheduler, Timer } from '../../base/env/env.ts';
import type { Command } from '../replica/command.ts';

/** The longest wait for another entry. A feed can see a commit across ranges this much later. */
const PROPOSAL_DELAY_MS = 10;

export interface DelayedProposal {
  readonly command: Command;
  /** Called with true when the entry has been applied, and otherwise with false. */
  readonly done: (isApplied: boolean) => void;
}

const NONE: readonly DelayedProposal[] = [];

export class DelayedProposals {
  #proposals: DelayedProposal[] = [];
  #timer: Timer | undefined;

  /** `onDue` is called if the proposal has not been taken within the delay. */
  add(proposal: DelayedProposal, scheduler: Scheduler, onDue: () => void): void {
    this.#proposals.push(proposal);
    this.#timer ??= scheduler.after(PROPOSAL_DELAY_MS, onDue);
  }

  /** Removes and returns all proposals, oldest first. */
  take(): readonly DelayedProposal[] {
    if (this.#timer === undefined) return NONE;
    const proposals = this.#proposals;
    this.#timer.cancel();
    this.#timer = undefined;
    this.#proposals = [];
    return proposals;
  }
}
