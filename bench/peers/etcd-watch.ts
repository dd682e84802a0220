/** One stream of etcd's Watch service, which carries any number of watches. */
import type { WatchResponse } from '../../src/app/etcd/etcd-api.ts';
import { etcdMessages } from '../../src/app/etcd/messages/etcd-messages.ts';
import { SqlFailure } from '../workload.ts';
import { decode, encode } from './grpc-frames.ts';

export interface WatchEvent {
  readonly isDelete: boolean;
  readonly revision: number;
  readonly value: Uint8Array;
}

export type OnEvent = (event: WatchEvent) => void;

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
    const response = decode(this.#types.watchResponse, frame) as Required<WatchResponse>;
    const id = Number(response.watchId);
    if (response.created) this.#confirm(id);
    for (const { type, kv } of response.events) {
      this.#watches.get(id)?.({
        isDelete: type === 'DELETE',
        revision: kv.modRevision,
        value: kv.value,
      });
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
