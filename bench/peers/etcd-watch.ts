/** One stream of etcd's Watch service, which carries any number of watches. */
import type { KeyEvent } from '../../sql/coord/keys/key-requests.ts';
import { etcdMessages } from '../../src/app/etcd/messages/etcd-messages.ts';
import { MessageType } from '../../src/app/etcd/messages/message-type.ts';
import { SqlFailure } from '../workload.ts';
import { decode, encode } from './grpc-frames.ts';

export interface WatchEvent {
  readonly isDelete: boolean;
  readonly revision: number;
  readonly value: Uint8Array;
}

export type OnEvent = (event: WatchEvent) => void;

interface Response {
  readonly id: number;
  readonly created: boolean;
  readonly canceled: boolean;
  readonly cancelReason: string;
  readonly events: readonly KeyEvent[];
}

/** Only the fields that are read, because the time to decode an event counts toward the latency of the next ones. */
const PAIR = new MessageType().define({ modRevision: [3, 'int'], value: [5, 'bytes'] });
const EVENT = new MessageType().define({ type: [1, ['PUT', 'DELETE']], kv: [2, PAIR] });
const RESPONSE = new MessageType().define<Response>({
  id: [2, 'int'],
  created: [3, 'bool'],
  canceled: [4, 'bool'],
  cancelReason: [6, 'string'],
  events: [11, EVENT, { isRepeated: true }],
});

export class WatchStream {
  readonly #send: (frame: Buffer) => void;
  readonly #types = etcdMessages();
  /** The watches that the server has not confirmed yet. It confirms them in order. */
  readonly #creating: { onEvent: OnEvent; resolve: (id: number) => void }[] = [];
  readonly #watches = new Map<number, OnEvent>();

  constructor(send: (frame: Buffer) => void) {
    this.#send = send;
  }

  /** Watches one key, from now on or from a revision. Resolves to the id of the watch once it is active. */
  watch(key: Uint8Array, onEvent: OnEvent, startRevision = 0): Promise<number> {
    this.#send(encode(this.#types.watchRequest, { createRequest: { key, startRevision } }));
    return new Promise((resolve) => this.#creating.push({ onEvent, resolve }));
  }

  cancel(id: number): void {
    this.#watches.delete(id);
    this.#send(encode(this.#types.watchRequest, { cancelRequest: { watchId: BigInt(id) } }));
  }

  /** Handles one response. Throws if the server has ended a watch. */
  receive(frame: Buffer): void {
    const response = decode(RESPONSE, frame) as Response;
    const { id } = response;
    if (response.created) this.#confirm(id);
    for (const { type, kv } of response.events) {
      const event = { isDelete: type === 'DELETE', revision: kv.modRevision, value: kv.value };
      this.#watches.get(id)?.(event);
    }
    if (!response.canceled || !this.#watches.has(id)) return;
    const reason = response.cancelReason || 'no reason given';
    throw new SqlFailure('08006', `etcd: the server canceled a watch: ${reason}`);
  }

  #confirm(id: number): void {
    const watch = this.#creating.shift();
    if (watch === undefined) throw new SqlFailure('08P01', 'etcd: an unknown watch was confirmed');
    this.#watches.set(id, watch.onEvent);
    watch.resolve(id);
  }
}
