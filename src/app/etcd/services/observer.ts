/**
 * One Observe call. It sends the leader of an election and each of its proclamations. If the node lacks the memory for
 * the proclamations that a slow client has not read, the call skips to the current leader.
 */
import { sizeOfChanges, type KeyChange } from '../../../../sql/coord/keys/key-feed.ts';
import type { KeyValue } from '../../../../sql/coord/keys/key-requests.ts';
import { isOverloaded, memoryToSend } from '../../../../sql/coord/keys/response-memory.ts';
import type { LeaderResponse, ResponseStream } from '../etcd-api.ts';
import { EtcdError } from '../etcd-error.ts';
import { candidateOf, Candidates, ends, type Candidate, type Snapshot } from './candidates.ts';
import type { Caller, StoreHost } from './store-host.ts';

export class Observer {
  readonly #host: StoreHost;
  readonly #responses: ResponseStream<LeaderResponse>;
  readonly #caller: Caller;
  readonly #candidates: Candidates;
  #leader: Candidate | undefined;
  #sent: (Candidate & Pick<KeyValue, 'modRevision'>) | undefined;

  constructor(
    host: StoreHost,
    responses: ResponseStream<LeaderResponse>,
    caller: Caller,
    name: Uint8Array,
  ) {
    this.#host = host;
    this.#responses = responses;
    this.#caller = caller;
    this.#candidates = new Candidates(host, caller, name);
  }

  /** Runs until the call is canceled. */
  async run(): Promise<never> {
    for (;;) {
      const snapshot = await this.#sendLeader().catch(ignoreShortage);
      if (snapshot === undefined) continue;
      await this.#responses.drained();
      await this.#candidates.follow(snapshot, this.#leader?.key, (changes) => this.#relay(changes));
      await this.#responses.drained();
    }
  }

  async #sendLeader(): Promise<Snapshot> {
    const { snapshot, kvs } = await this.#candidates.read('winner');
    const [kv] = kvs;
    this.#leader = kv && candidateOf(kv);
    if (kv === undefined) this.#caller.memory?.clear();
    else this.#send(kv, snapshot.revision);
    return snapshot;
  }

  /** Returns false if the leader has to be read again. */
  async #relay(changes: readonly KeyChange[]): Promise<boolean> {
    const { backlogs } = this.#host.memory;
    let backlogBytes = 0;
    try {
      for (const change of changes) {
        const { kv } = change.event;
        // The first candidate of an empty queue wins, even if it has already left again.
        const leader = (this.#leader ??= candidateOf(kv));
        if (ends(change, leader)) return false;
        if (Buffer.compare(kv.key, leader.key) !== 0) continue;
        if (this.#caller.memory?.growTo(memoryToSend(change.bytes)) === false) return false;
        if (this.#send(kv, change.ts)) continue;
        if (backlogBytes === 0) {
          if (!backlogs.take(sizeOfChanges(changes), false)) return false;
          backlogBytes = sizeOfChanges(changes);
        }
        await this.#responses.drained();
      }
      return true;
    } finally {
      backlogs.giveBack(backlogBytes);
    }
  }

  /** Returns false if the client is slow. */
  #send(kv: KeyValue, revision: number): boolean {
    const sent = this.#sent;
    this.#caller.memory?.clear();
    if (sent?.modRevision === kv.modRevision && Buffer.compare(sent.key, kv.key) === 0) return true;
    this.#sent = { ...candidateOf(kv), modRevision: kv.modRevision };
    return this.#responses.send({ header: { revision }, kv });
  }
}

/** Like a watch, the call waits for memory as long as it takes. */
function ignoreShortage(error: unknown): undefined {
  if (error instanceof EtcdError && isOverloaded(error.cause)) return undefined;
  throw error;
}
