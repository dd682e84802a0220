/**
 * The requests with which a node gets sequence values from the leader of the sequence's range, and returns unused ones.
 * The asking session has already checked its privileges.
 *
 * A leader may decline. The asking node then runs its own
 * transaction, which also produces the right error if the sequence is exhausted or has changed.
 */
import type { NodeId } from '../../base/ids.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { SequenceDescriptor } from '../catalog/descriptors.ts';
import type { TakenNumbers, UnusedNumbers } from './sequence-numbers.ts';
import { numbersAfter } from './sequence-numbers.ts';
import { question } from '../../base/kv/peer-question.ts';
import type { Key } from '../../base/span.ts';

export interface NumbersQuestion extends Pick<SequenceDescriptor, 'id' | 'version' | 'stateId'> {
  /** OID of the sequence's database. */
  readonly database: number;
  readonly count: number;
}

/** Consecutive values of the sequence, or the reason why there are none. */
export type NumbersAnswer =
  | { readonly first: bigint; readonly count: number; readonly takeId: string }
  | 'locked'
  | 'declined';

/** The answer is false if the node has no open reserve, and has therefore done nothing. */
export interface UnusedQuestion extends UnusedNumbers {
  readonly database: number;
  readonly stateId: string;
}

export interface ReserveQuestion {
  readonly takeId: string | undefined;
  readonly closes: boolean;
}

/** A sequence is neither lent nor borrowed for this long after two nodes have wanted it at once. */
export const LOAN_PAUSE_MS = 5000;

export interface BorrowQuestion {
  readonly borrower: NodeId;
  /** For each sequence: the id of the new loan, the key of its row, and the version of its descriptor. */
  readonly wanted: readonly { readonly id: string; readonly key: Key; readonly version: number }[];
}

/** `count` consecutive values, which may be handed out for `durationMs` from the lender's reply. */
export interface LoanTerms {
  readonly first: bigint;
  readonly count: number;
  readonly takeId: string;
  readonly durationMs: number;
}

export type LoanAnswer = LoanTerms | 'busy' | 'no reserve';

/** Says that the borrower will use no more values of a loan. `used` is undefined if it no longer knows the loan. */
export interface LoanUse {
  readonly id: string;
  readonly used: number | undefined;
}

export const SEQUENCE_QUESTIONS = {
  reserve: question<ReserveQuestion, Uint8Array | undefined>({
    kind: 'reserve',
    purpose: "Report how much of a sequence's reserve is used, and optionally close it.",
  }),
  releaseReserves: question<object, unknown>({
    kind: 'release reserves',
    purpose: 'Release all sequence reserves, because a node is shutting down.',
  }),
  numbers: question<NumbersQuestion, NumbersAnswer>({
    kind: 'numbers',
    // Longer than the leader may wait for the sequence's row lock, for the previous batch and for this one. Giving up
    // earlier would leave a gap. A request to a dead or partitioned leader fails as soon as the transport notices.
    timeoutMs: 25_000,
    purpose: "Get sequence values from the leader of the sequence's range.",
  }),
  unusedNumbers: question<UnusedQuestion, boolean>({
    kind: 'unused numbers',
    purpose: 'Return unused sequence values.',
  }),
  borrow: question<BorrowQuestion, readonly LoanAnswer[]>({
    kind: 'borrow sequences',
    purpose: 'Get the exclusive right to hand out the next values of sequences.',
  }),
  returnLoans: question<{ readonly loans: readonly (LoanUse & { readonly key: Key })[] }, unknown>({
    kind: 'return sequences',
    purpose: 'End loans of sequences, and report how many values were used.',
  }),
  recall: question<{ readonly id: string }, LoanUse>({
    kind: 'recall sequence',
    purpose: 'End the loan of a sequence, because another node needs it.',
  }),
};

export class SequenceQuestions {
  readonly #kv: KvClient;
  readonly #database: number;

  constructor(kv: KvClient, database: number) {
    this.#kv = kv;
    this.#database = database;
  }

  /** Returns undefined if the leader declines or its reply is lost. A lost reply leaves a gap. */
  async take(
    leader: NodeId,
    sequence: SequenceDescriptor,
    count: number,
  ): Promise<TakenNumbers | undefined> {
    const { id, version, stateId } = sequence;
    const database = this.#database;
    const question: NumbersQuestion = { database, id, version, stateId, count };
    const answer = await this.#kv.peers.askPeer(leader, SEQUENCE_QUESTIONS.numbers, question);
    if (answer === 'locked')
      throw new KvError('lock_timeout', 'another transaction is changing the sequence');
    if (typeof answer !== 'object') return undefined;
    const values = numbersAfter(sequence, { last: answer.first, isCalled: false }, answer.count);
    return { values, takeId: answer.takeId, from: leader };
  }

  /**
   * Returns false only if the node certainly did not take the values back. After a lost reply they must not be returned
   * again, because the node may have handed them out since.
   */
  async giveBack(node: NodeId, stateId: string, unused: UnusedNumbers): Promise<boolean> {
    const database = this.#database;
    const question: UnusedQuestion = { database, stateId, ...unused };
    return (
      (await this.#kv.peers.askPeer(node, SEQUENCE_QUESTIONS.unusedNumbers, question)) !== false
    );
  }
}
