/** The questions that nodes ask each other about sequences. The asking session has already checked its privileges. */
import type { NodeId } from '../../base/ids.ts';
import type { SequenceDescriptor } from '../catalog/descriptors.ts';
import type { Claim } from './sequence-claims.ts';
import type { UnusedNumbers } from './sequence-numbers.ts';
import type { VoterTerm } from '../../base/kv/confirmation.ts';
import { question } from '../../base/kv/peer-question.ts';
import type { Key } from '../../base/span.ts';

export interface Routing {
  /** The asking node. */
  readonly user: NodeId;
  /** Set if the leader has just named the receiver as the keeper. */
  isAppointed?: true;
  /** A keeper that has not served this request. */
  failed?: NodeId;
  /** The number of other nodes for which a delegate asks, if there are several. */
  weight?: number;
}

export type Redirect = { readonly keeper: NodeId } | 'not keeper';

export interface NumbersQuestion
  extends Routing, Pick<SequenceDescriptor, 'id' | 'version' | 'stateId'> {
  /** OID of the sequence's database. */
  readonly database: number;
  readonly count: number;
  /** The sender's term in the range of the sequence's row, which can spare the leader a heartbeat (READ-2). */
  voter?: VoterTerm;
}

/** Consecutive values of a sequence. */
export interface Numbers {
  readonly first: bigint;
  readonly count: number;
  readonly takeId: string;
  /** The node that allocated them, if it is not the answering node. */
  from?: NodeId;
  /** Set while the sequence has a crowd: for how long to use delegates (sequence-crowds.ts). */
  crowdMs?: number;
}

export type NumbersAnswer = Numbers | 'locked' | 'declined';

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

export interface LeaseQuestion {
  readonly holder: NodeId;
  readonly claims: readonly Claim[];
}

/** The duration of the lease in milliseconds, or the reason why there is none. */
export type LeaseAnswer = number | 'refused' | 'not keeper';

export const SEQUENCE_QUESTIONS = {
  reserve: question<ReserveQuestion, Uint8Array | undefined>({
    kind: 'reserve',
    purpose: "Report how much of a sequence's reserve is used, and optionally close it.",
  }),
  releaseReserves: question<object, unknown>({
    kind: 'release reserves',
    purpose: 'Release all sequence reserves, because a node is shutting down.',
  }),
  numbers: question<NumbersQuestion, NumbersAnswer | Redirect>({
    kind: 'numbers',
    isUrgent: true,
    // Longer than the leader may wait for the sequence's row lock, for the previous batch and for this one. Giving up
    // earlier would leave a gap. A request to a dead or partitioned leader fails as soon as the transport notices.
    timeoutMs: 25_000,
    purpose: "Get sequence values from the sequence's keeper, or from the leader of its range.",
  }),
  delegatedNumbers: question<NumbersQuestion, NumbersAnswer>({
    kind: 'delegated numbers',
    // The usual short timeout applies, although it leaves a gap. Otherwise any stalled node would stop its whole group.
    isUrgent: true,
    purpose: 'Get sequence values through a node that combines the requests of its group.',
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
  lease: question<LeaseQuestion, readonly LeaseAnswer[]>({
    kind: 'lease sequences',
    purpose: 'Get or renew the promise that sequences are not set or altered for a short time.',
  }),
  revoke: question<{ readonly key: Key }, true>({
    kind: 'revoke sequence',
    purpose: 'End the lease of a sequence, because a write waits for it.',
  }),
};
