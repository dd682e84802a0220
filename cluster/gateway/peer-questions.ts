/** Carries the questions of the SQL layer between nodes. They all travel as one message, and differ in their `kind`. */
import type { NodeId } from '../../base/ids.ts';
import type { KvPeers, PeerQuestion } from '../../base/kv/peer-question.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import { msgpack } from '../transport/body-codec.ts';
import type { Transport } from '../transport/transport.ts';

export class PeerQuestions implements KvPeers {
  readonly #transport: Transport;
  readonly #peers: () => readonly NodeId[];
  readonly #answers = new Map<string, (request: object) => unknown>();

  constructor(transport: Transport, peers: () => readonly NodeId[]) {
    this.#transport = transport;
    this.#peers = peers;
    transport.register(MESSAGES.sqlQuestion, (request) =>
      this.#answers.get(request.kind)?.(request),
    );
  }

  askPeer<Request extends object, Reply>(
    node: NodeId,
    question: PeerQuestion<Request, Reply>,
    request: Request,
  ): Promise<Reply | undefined> {
    const { kind, since, timeoutMs = MESSAGES.sqlQuestion.timeoutMs } = question;
    const message = { ...MESSAGES.sqlQuestion, since, timeoutMs, reply: msgpack<Reply>() };
    return this.#transport.ask(node, message, { kind, ...request });
  }

  async askPeers<Request extends object, Reply>(
    question: PeerQuestion<Request, Reply>,
    request: Request,
  ): Promise<readonly Reply[]> {
    const asked = this.#peers().map((peer) => this.askPeer(peer, question, request));
    return (await Promise.all(asked)).filter((reply) => reply !== undefined);
  }

  onQuestion<Request extends object, Reply>(
    question: PeerQuestion<Request, Reply>,
    answer: (request: Request) => MaybePromise<Reply>,
  ): void {
    this.#answers.set(question.kind, answer as (request: object) => unknown);
  }
}
