/**
 * Single-decree Paxos (Lamport, "Paxos Made Simple", 2001), for comparison with Raft in a teaching scenario. Quorate
 * itself does not use Paxos. Each node is acceptor, proposer and learner. Like the Raft core, it is a pure state
 * machine: it takes a message and returns messages.
 *
 * Invariant: once a majority has accepted a value under one ballot, every higher ballot proposes that value.
 */
import { must } from '../../../../base/assert.ts';

export interface Proposal {
  readonly ballot: number;
  readonly value: string;
}

type Body =
  | { readonly kind: 'prepare'; readonly ballot: number }
  | { readonly kind: 'promise'; readonly ballot: number; readonly accepted: Proposal | undefined }
  | { readonly kind: 'accept'; readonly ballot: number; readonly value: string }
  | { readonly kind: 'accepted'; readonly ballot: number }
  /** In a refusal, `ballot` is the higher ballot that the acceptor has already promised. */
  | { readonly kind: 'refusal'; readonly ballot: number }
  | { readonly kind: 'chosen'; readonly value: string };

export type PaxosMessage = Body & { readonly from: number; readonly to: number };

interface Attempt {
  readonly ballot: number;
  readonly ownValue: string;
  /** Promises received, by acceptor id. Each value is the proposal that the acceptor had last accepted, if any. */
  readonly promises: Map<number, Proposal | undefined>;
  readonly acceptors: Set<number>;
  /** The value sent in the accept phase. Undefined until a majority has promised. */
  value: string | undefined;
}

export class PaxosNode {
  readonly id: number;
  /** Highest ballot promised. `promised` and `accepted` are the acceptor's durable state. */
  promised = 0;
  accepted: Proposal | undefined;
  attempt: Attempt | undefined;
  /** The chosen value, once this node has learned it. */
  chosen: string | undefined;
  readonly #size: number;
  #refusedFor = 0;

  /** Nodes are numbered from 1 to `size`. */
  constructor(id: number, size: number) {
    this.id = id;
    this.#size = size;
  }

  /**
   * Starts the prepare phase with a ballot above any that this node has seen. Ballots are unique to a node: node 1 of 3
   * uses 1, 4, 7 and so on.
   */
  propose(ownValue: string): PaxosMessage[] {
    let ballot = this.id;
    while (ballot <= Math.max(this.promised, this.#refusedFor)) ballot += this.#size;
    this.attempt = {
      ballot,
      ownValue,
      promises: new Map(),
      acceptors: new Set(),
      value: undefined,
    };
    return this.#toAll({ kind: 'prepare', ballot });
  }

  /** Discards volatile state. Only `promised` and `accepted` survive a crash. */
  crash(): void {
    this.attempt = undefined;
    this.chosen = undefined;
    this.#refusedFor = 0;
  }

  step(message: PaxosMessage): PaxosMessage[] {
    const { from } = message;
    switch (message.kind) {
      case 'prepare':
      case 'accept':
        return this.#to(from, this.#answer(message));
      case 'promise':
        return this.#onPromise(from, message.ballot, message.accepted);
      case 'accepted':
        return this.#onAccepted(from, message.ballot);
      case 'refusal':
        this.#refusedFor = Math.max(this.#refusedFor, message.ballot);
        if (this.attempt !== undefined && this.attempt.ballot < message.ballot) {
          this.attempt = undefined;
        }
        return [];
      case 'chosen':
        this.chosen = message.value;
        return [];
    }
  }

  #answer(request: Extract<Body, { kind: 'prepare' | 'accept' }>): Body {
    const { ballot } = request;
    if (ballot < this.promised) return { kind: 'refusal', ballot: this.promised };
    this.promised = ballot;
    if (request.kind === 'prepare') return { kind: 'promise', ballot, accepted: this.accepted };
    this.accepted = { ballot, value: request.value };
    return { kind: 'accepted', ballot };
  }

  #onPromise(from: number, ballot: number, accepted: Proposal | undefined): PaxosMessage[] {
    const { attempt } = this;
    if (attempt?.ballot !== ballot || attempt.value !== undefined) return [];
    attempt.promises.set(from, accepted);
    if (attempt.promises.size <= this.#size / 2) return [];
    const reported = [...attempt.promises.values()].filter((each) => each !== undefined);
    const [newest] = reported.sort((a, b) => b.ballot - a.ballot);
    attempt.value = newest?.value ?? attempt.ownValue;
    return this.#toAll({ kind: 'accept', ballot, value: attempt.value });
  }

  #onAccepted(from: number, ballot: number): PaxosMessage[] {
    const { attempt } = this;
    if (attempt?.ballot !== ballot) return [];
    attempt.acceptors.add(from);
    if (attempt.acceptors.size <= this.#size / 2) return [];
    this.attempt = undefined;
    return this.#toAll({ kind: 'chosen', value: must(attempt.value) });
  }

  #toAll(body: Body): PaxosMessage[] {
    return Array.from({ length: this.#size }, (_, i) => this.#to(i + 1, body)).flat();
  }

  /**
   * Addresses a message. A message to this node itself is handled immediately, so a proposer has promised its own
   * ballot before any other node sees it.
   */
  #to(to: number, body: Body): PaxosMessage[] {
    const message = { ...body, from: this.id, to };
    return to === this.id ? this.step(message) : [message];
  }
}
