/** The questions that nodes ask each other about sequences. The asking session has already checked its privileges. */
import type { NodeId } from '../../base/ids.ts';
import type { SequenceDescriptor } from '../catalog/descriptors.ts';
import type { Claim } from './sequence-claims.ts';
import type { UnusedNumbers } from './sequence-numbers.ts';
import type { VoterTerm } from '../../base/kv/confirmation.ts';
import { question } from '../../base/kv/peer-question.ts';
import type { Key } from '../../base/span.ts';

export interface NumbersQuestion extends Pick<SequenceDescriptor, 'id' | 'version' | 'stateId'> {
  /** OID of the sequence's database. */
  readonly database: number;
  readonly count: number;
  /** The asking node. Only release 8 reads it. */
  readonly user: NodeId;
  /** The sender's term in the range of the sequence's row, which can spare the leader a heartbeat (READ-2). */
  voter?: VoterTerm;
}

/** Consecutive values of a sequence. */
export interface Numbers {
  readonly first: bigint;
  readonly count: number;
  readonly takeId: string;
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

export interface LeaseQuestion {
  readonly holder: NodeId;
  readonly claims: readonly Claim[];
}

/** The duration of the lease in milliseconds, if it is granted. */
export type LeaseAnswer = number | 'refused';

export const SEQUENCE_QUESTIONS = {
  reserve: question<ReserveQuestion, Uint8Array | undefined>({
    kind: 'reserve',
    purpose: "Report how much of a sequence's reserve is used, and optionally close it.",
  }),
  releaseReserves: question<object, unknown>({
    kind: 'release reserves',
    purpose: 'Release all sequence reserves, because a node is shutting down.',
  }),
  // Release 8 can also refer to another node.
  numbers: question<NumbersQuestion, NumbersAnswer | { readonly keeper: NodeId }>({
    kind: 'numbers',
    isUrgent: true,
    // Longer than the leader may wait for the sequence's row lock, for the previous batch and for this one. Giving up
    // earlier would leave a gap. A request to a dead or partitioned leader fails as soon as the transport notices.
    timeoutMs: 25_000,
    purpose: 'Get sequence values from the leader of their range.',
  }),
  unusedNumbers: question<UnusedQuestion, boolean>({
    kind: 'unused numbers',
    purpose: 'Return unused sequence values.',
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
