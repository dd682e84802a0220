/**
 * Asks the node that serves an ordered sequence for values, and follows its redirects (sequence-keepers.ts). If no node
 * serves the request, the caller runs its own transaction, which also produces the right error if the sequence is
 * exhausted or has changed.
 */
import type { NodeId } from '../../base/ids.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { Key } from '../../base/span.ts';
import type { SequenceDescriptor } from '../catalog/descriptors.ts';
import type { DatabaseKeys } from '../catalog/store/catalog-keys.ts';
import type { SequenceCrowds } from './sequence-crowds.ts';
import type { SequenceKeepers } from './sequence-keepers.ts';
import type { TakenNumbers, UnusedNumbers } from './sequence-numbers.ts';
import { numbersAfter } from './sequence-numbers.ts';
import type { NumbersAnswer, NumbersQuestion, UnusedQuestion } from './sequence-questions.ts';
import { SEQUENCE_QUESTIONS } from './sequence-questions.ts';
import { threshold } from '../../base/thresholds.ts';

/** Enough for a former keeper, the leader, a keeper that has failed, and the leader again. */
const ASKS_MAX = threshold('sequence-requests.ASKS_MAX', 4, 1);

interface Parts {
  readonly kv: KvClient;
  readonly database: number;
  readonly keys: DatabaseKeys;
  readonly crowds: SequenceCrowds;
  readonly keepers: SequenceKeepers;
}

export class SequenceRequests {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Returns undefined if this node must allocate the values. A lost reply leaves a gap. */
  async take(sequence: SequenceDescriptor, count: number): Promise<TakenNumbers | undefined> {
    const { kv, database, keys, keepers, crowds } = this.#parts;
    const { id, version, stateId } = sequence;
    const key = keys.sequence(stateId);
    const user = kv.nodeId;
    const weight = crowds.takeWeight(key);
    let appointed: NodeId | undefined;
    let failed: NodeId | undefined;
    for (let asks = 0; asks < ASKS_MAX.value; asks++) {
      const server = keepers.serverOf(key);
      if (server === undefined || server === user || server === failed) break;
      const question: NumbersQuestion = { database, id, version, stateId, count, user };
      if (server === (appointed ?? keepers.appointments.keeperOf(key))) question.isAppointed = true;
      if (failed !== undefined) question.failed = failed;
      if (weight > 1) question.weight = weight;
      const voter = kv.voterTerm(key);
      if (voter !== undefined) question.voter = voter;
      const answer = await kv.peers.askPeer(server, SEQUENCE_QUESTIONS.numbers, question);
      if (answer === undefined || answer === 'not keeper') {
        keepers.forget(key, (failed = server));
      } else if (typeof answer === 'object' && 'keeper' in answer) {
        keepers.learn(key, (appointed = answer.keeper));
      } else {
        return this.#accept(answer, sequence, key, server);
      }
    }
    return undefined;
  }

  /** Returns undefined if this node must ask the server. */
  async takeFromDelegate(
    sequence: SequenceDescriptor,
    count: number,
  ): Promise<TakenNumbers | undefined> {
    const { kv, database, keys, crowds } = this.#parts;
    const { id, version, stateId } = sequence;
    const key = keys.sequence(stateId);
    const delegate = crowds.delegateOf(key);
    if (delegate === undefined) return undefined;
    const question = { database, id, version, stateId, count, user: kv.nodeId };
    const answer = await kv.peers.askPeer(delegate, SEQUENCE_QUESTIONS.delegatedNumbers, question);
    if (answer !== undefined) return this.#accept(answer, sequence, key, delegate);
    crowds.noteSilence();
    return undefined;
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

  #accept(
    answer: NumbersAnswer,
    sequence: SequenceDescriptor,
    key: Key,
    sender: NodeId,
  ): TakenNumbers | undefined {
    if (answer === 'locked')
      throw new KvError('lock_timeout', 'another transaction is changing the sequence');
    if (answer === 'declined') return undefined;
    const { first, count, takeId, crowdMs, from = sender } = answer;
    const { kv, keepers, crowds } = this.#parts;
    keepers.confirm(key, from);
    if (crowdMs !== undefined) crowds.noteCrowd(key, from, crowdMs);
    const values = numbersAfter(sequence, { last: first, isCalled: false }, count);
    return { values, takeId, from: from === kv.nodeId ? undefined : from };
  }
}
