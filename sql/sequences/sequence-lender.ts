/**
 * The lending side of sequence loans (TXN-37). A *loan* gives another node the next values of a reserve, and the
 * exclusive right to hand them out for a short time. Until the loan ends, the reserve serves no other request, and a
 * key lease keeps the sequence's row and descriptor unchanged. The values therefore stay in real-time order.
 *
 * A loan ends when the borrower returns it, or answers a recall, with the number of values that it has used. The rest
 * go back into the reserve. If the borrower is silent, the loan ends when it has expired, and all its values count as
 * used.
 */
import type { NodeId } from '../../base/ids.ts';
import type { KeyLease } from '../../base/kv/key-lease.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Key } from '../../base/span.ts';
import type { SessionEnv } from '../exec/session-env.ts';
import type { LoanUse } from './sequence-questions.ts';
import { LOAN_PAUSE_MS, SEQUENCE_QUESTIONS } from './sequence-questions.ts';

interface Loan {
  readonly id: string;
  readonly borrower: NodeId;
  readonly lease: KeyLease;
  readonly takeBack: (used: number) => void;
  /** Set once the loan is being recalled. */
  ended: Promise<void> | undefined;
  onEnd: (() => void) | undefined;
}

/** Lends the values of one sequence. */
export class SequenceLender {
  readonly #kv: KvClient;
  readonly #env: SessionEnv;
  #loan: Loan | undefined;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(kv: KvClient, env: SessionEnv) {
    this.#kv = kv;
    this.#env = env;
  }

  /** Returns the lease for a new loan, or undefined if other nodes use the sequence too, or this node cannot lend. */
  leaseFor(keys: readonly Key[]): KeyLease | undefined {
    if (this.#loan !== undefined || this.#env.clock.monotonicMs() < this.#pausedUntilMs)
      return undefined;
    return this.#kv.leaseKeys(keys, () => void this.recall());
  }

  /** Must be called in the synchronous step that has obtained the lease. */
  begin({
    id,
    borrower,
    lease,
    takeBack,
  }: Pick<Loan, 'id' | 'borrower' | 'lease' | 'takeBack'>): void {
    this.#loan = { id, borrower, lease, takeBack, ended: undefined, onEnd: undefined };
  }

  /** Ends the loan with this id, if it is still open. */
  end({ id, used }: LoanUse): void {
    const loan = this.#loan;
    if (loan?.id !== id) return;
    this.#loan = undefined;
    if (used !== undefined) loan.takeBack(used);
    loan.lease.release();
    loan.onEnd?.();
  }

  /** Returns undefined if there is no loan. Otherwise asks for it back, and resolves when it has ended. */
  recall(): Promise<void> | undefined {
    const loan = this.#loan;
    if (loan === undefined) return undefined;
    return (loan.ended ??= new Promise((resolve) => {
      loan.onEnd = resolve;
      void this.#askBack(loan);
    }));
  }

  async #askBack(loan: Loan): Promise<void> {
    const { id, borrower, lease } = loan;
    const answer = await this.#kv.peers.askPeer(borrower, SEQUENCE_QUESTIONS.recall, { id });
    // A loan that the borrower has returned meanwhile is no sign of contention.
    if (this.#loan !== loan) return;
    reached('sequence: a loan was recalled');
    this.#pausedUntilMs = this.#env.clock.monotonicMs() + LOAN_PAUSE_MS;
    if (answer === undefined) await lease.ended;
    this.end({ id, used: answer?.used });
  }
}
