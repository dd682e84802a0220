/**
 * Asks the leader of an ordered sequence's range for values. If it does not serve the request, the caller runs its own
 * transaction, which also produces the right error if the sequence is exhausted or has changed.
 */
import type { NodeId } from '../../base/ids.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { SequenceDescriptor } from '../catalog/descriptors.ts';
import type { DatabaseKeys } from '../catalog/store/catalog-keys.ts';
import type { TakenNumbers, UnusedNumbers } from './sequence-numbers.ts';
import { numbersAfter } from './sequence-numbers.ts';
import type { NumbersQuestion, UnusedQuestion } from './sequence-questions.ts';
import { SEQUENCE_QUESTIONS } from './sequence-questions.ts';

interface Parts {
  readonly kv: KvClient;
  readonly database: number;
  readonly keys: DatabaseKeys;
}

export class SequenceRequests {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Returns undefined if this node must allocate the values. A lost reply leaves a gap. */
  async take(sequence: SequenceDescriptor, count: number): Promise<TakenNumbers | undefined> {
    const { kv, database, keys } = this.#parts;
    const { id, version, stateId } = sequence;
    const key = keys.sequence(stateId);
    const from = kv.leaderOf(key);
    if (from === undefined || from === kv.nodeId) return undefined;
    const question: NumbersQuestion = { database, id, version, stateId, count, user: kv.nodeId };
    const voter = kv.voterTerm(key);
    if (voter !== undefined) question.voter = voter;
    const answer = await kv.peers.askPeer(from, SEQUENCE_QUESTIONS.numbers, question);
    if (answer === 'locked')
      throw new KvError('lock_timeout', 'another transaction is changing the sequence');
    if (typeof answer !== 'object' || !('first' in answer)) return undefined;
    const values = numbersAfter(sequence, { last: answer.first, isCalled: false }, answer.count);
    return { values, takeId: answer.takeId, from };
  }

  /**
   * Returns false only if the node certainly did not take the values back. After a lost reply they must not be returned
   * again, because the node may have handed them out since.
   */
  async giveBack(node: NodeId, stateId: string, unused: UnusedNumbers): Promise<boolean> {
    const { kv, database } = this.#parts;
    const question: UnusedQuestion = { database, stateId, ...unused };
    return (await kv.peers.askPeer(node, SEQUENCE_QUESTIONS.unusedNumbers, question)) !== false;
  }
}
