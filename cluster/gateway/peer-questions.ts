/** Questions that the SQL layer has for all nodes: who is connected there, and that a session there is to end. */
import type { NodeId } from '../../src/base/ids.ts';
import type { Transport } from '../transport/transport.ts';

const METHOD = 'sessions.ask';
/** What a node does not say by then is left out. */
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

  /** The answers of those that give one in time. Never rejects. */
  async ask(question: unknown, only?: NodeId): Promise<readonly unknown[]> {
    const peers = this.#peers().filter((peer) => peer === (only ?? peer));
    const asked = peers.map((peer) =>
      this.#transport.call(peer, METHOD, question, { timeoutMs: ANSWER_MAX_MS }),
    );
    const answers = await Promise.allSettled(asked);
    return answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
  }
}
