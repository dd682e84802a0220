/**
 * Broadcasts requests from the SQL layer to the other nodes, for example to list their sessions or to terminate one.
 */
import type { NodeId } from '../../src/base/ids.ts';
import type { Transport } from '../transport/transport.ts';

const METHOD = 'sessions.ask';
/** A node that has not replied within this time is left out of the result. */
const ANSWER_MAX_MS = 500;

export type Answerer = (question: unknown) => unknown;

export class PeerQuestions {
  readonly #transport: Transport;
  readonly #peers: () => readonly NodeId[];
  #answerer: Answerer = () => undefined;

  constructor(transport: Transport, peers: () => readonly NodeId[]) {
    this.#transport = transport;
    this.#peers = peers;
    transport.register(METHOD, (question) => this.#answerer(question));
  }

  answerWith(answerer: Answerer): void {
    this.#answerer = answerer;
  }

  /** Returns the node's reply, or undefined if none arrives in time. Never rejects. */
  askOne(node: NodeId, question: unknown, timeoutMs = ANSWER_MAX_MS): Promise<unknown> {
    return this.#transport.call(node, METHOD, question, { timeoutMs }).catch(() => undefined);
  }

  /** Asks all peers, or just `only`, and returns the replies that arrive in time. Never rejects. */
  async ask(question: unknown, only?: NodeId): Promise<readonly unknown[]> {
    const peers = this.#peers().filter((peer) => peer === (only ?? peer));
    const asked = peers.map((peer) =>
      this.#transport.call(peer, METHOD, question, { timeoutMs: ANSWER_MAX_MS }),
    );
    const answers = await Promise.allSettled(asked);
    return answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
  }
}
