/** Carries the questions of the SQL layer between nodes. They all travel as one message, and differ in their `kind`. */
import type { NodeId } from '../../base/ids.ts';
import type { KvPeers, PeerQuestion } from '../../base/kv/peer-question.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { Transport } from '../transport/transport.ts';

export class PeerQuestions implements KvPeers {
  readonly #transport: Transport;
  readonly #peers: () => readonly NodeId[];
  readonly #answers = new Map<string, (request: object) => unknown>();
  readonly #urgentKinds = new Set<string>();
  /** The message with the release and the timeout of each question. */
  readonly #messages = new WeakMap<object, typeof MESSAGES.sqlQuestion>();

  constructor(transport: Transport, peers: () => readonly NodeId[]) {
    this.#transport = transport;
    this.#peers = peers;
    transport.register(
      MESSAGES.sqlQuestion,
      (request) => this.#answers.get(request.kind)?.(request),
      ({ kind }) => (this.#urgentKinds.has(kind) ? 'urgent' : 'prompt'),
    );
  }

  askPeer<Request extends object, Reply>(
    node: NodeId,
    question: PeerQuestion<Request, Reply>,
    request: Request,
  ): Promise<Reply | undefined> {
    const { kind, since, timeoutMs = MESSAGES.sqlQuestion.timeoutMs } = question;
    let message = this.#messages.get(question);
    if (message === undefined) {
      const urgency = question.isUrgent === true ? 'urgent' : 'prompt';
      message = { ...MESSAGES.sqlQuestion, since, timeoutMs, urgency };
      this.#messages.set(question, message);
    }
    return this.#transport.ask(node, message, { kind, ...request }) as Promise<Reply | undefined>;
  }

  async askPeers<Request extends object, Reply>(
    question: PeerQuestion<Request, Reply>,
    request: Request,
    onSilent?: (node: NodeId) => void,
  ): Promise<readonly Reply[]> {
    const peers = this.#peers();
    const replies = await Promise.all(peers.map((peer) => this.askPeer(peer, question, request)));
    for (const [i, peer] of peers.entries()) if (replies[i] === undefined) onSilent?.(peer);
    return replies.filter((reply) => reply !== undefined);
  }

  onQuestion<Request extends object, Reply>(
    question: PeerQuestion<Request, Reply>,
    answer: (request: Request) => MaybePromise<Reply>,
  ): void {
    if (question.isUrgent === true) this.#urgentKinds.add(question.kind);
    this.#answers.set(question.kind, answer as (request: object) => unknown);
  }
}
