/** One stream of etcd's Watch service, which carries any number of watches. Decoding an event allocates nothing. */
import { SqlFailure } from '../workload.ts';
import { ProtoReader, encodeProto } from './protobuf.ts';

/* The field numbers from etcd's rpc.proto and kv.proto. */
const REQUEST = { create: 1, cancel: 2 } as const;
const CREATE = { key: 1, startRevision: 3 } as const;
const CANCEL_ID = 1;
const RESPONSE = { id: 2, created: 3, canceled: 4, reason: 6, events: 11 } as const;
const EVENT = { type: 1, pair: 2 } as const;
const PAIR = { modRevision: 3, value: 5 } as const;

/** The object is reused, so it is valid only during the callback. */
export interface WatchEvent {
  isDelete: boolean;
  revision: number;
  /** The value is the part of `bytes` from `valueStart` to `valueEnd`. */
  bytes: Buffer;
  valueStart: number;
  valueEnd: number;
}

export type OnEvent = (event: Readonly<WatchEvent>) => void;

export class WatchStream {
  readonly #send: (message: Buffer) => void;
  /** The watches that the server has not confirmed yet. It confirms them in order. */
  readonly #creating: { onEvent: OnEvent; resolve: (id: number) => void }[] = [];
  readonly #watches = new Map<number, OnEvent>();
  readonly #response = new ProtoReader();
  readonly #eventFields = new ProtoReader();
  readonly #pair = new ProtoReader();
  readonly #event: WatchEvent = {
    isDelete: false,
    revision: 0,
    bytes: Buffer.alloc(0),
    valueStart: 0,
    valueEnd: 0,
  };

  constructor(send: (message: Buffer) => void) {
    this.#send = send;
  }

  /** Watches one key, from now on or from a revision. Resolves to the id of the watch once it is active. */
  watch(key: Buffer, onEvent: OnEvent, startRevision = 0): Promise<number> {
    const create = encodeProto([
      [CREATE.key, key],
      [CREATE.startRevision, startRevision],
    ]);
    this.#send(encodeProto([[REQUEST.create, create]]));
    return new Promise((resolve) => this.#creating.push({ onEvent, resolve }));
  }

  cancel(id: number): void {
    this.#watches.delete(id);
    this.#send(encodeProto([[REQUEST.cancel, encodeProto([[CANCEL_ID, id]])]]));
  }

  /** Handles one response, whose fields must be in numerical order. Throws if the server has ended a watch. */
  receive(bytes: Buffer, start: number, end: number): void {
    let id = 0;
    let isEnded = false;
    let reason = 'no reason given';
    for (const response = this.#response.open(bytes, start, end); response.next();) {
      const { field } = response;
      if (field === RESPONSE.events) this.#watches.get(id)?.(this.#decodeEvent());
      else if (field === RESPONSE.id) id = response.number;
      else if (field === RESPONSE.created && response.number === 1) this.#confirm(id);
      else if (field === RESPONSE.canceled) isEnded = response.number === 1;
      else if (field === RESPONSE.reason) reason = response.content().toString();
    }
    if (isEnded && this.#watches.has(id))
      throw new SqlFailure('08006', `etcd: the server canceled a watch: ${reason}`);
  }

  #confirm(id: number): void {
    const watch = this.#creating.shift();
    if (watch === undefined) throw new SqlFailure('08P01', 'etcd: an unknown watch was confirmed');
    this.#watches.set(id, watch.onEvent);
    watch.resolve(id);
  }

  #decodeEvent(): WatchEvent {
    const event = this.#event;
    event.isDelete = false;
    event.bytes = this.#response.bytes;
    event.revision = event.valueStart = event.valueEnd = 0;
    for (const fields = this.#eventFields.openNested(this.#response); fields.next();) {
      if (fields.field === EVENT.type) event.isDelete = fields.number === 1;
      if (fields.field !== EVENT.pair) continue;
      for (const pair = this.#pair.openNested(fields); pair.next();) {
        if (pair.field === PAIR.modRevision) event.revision = pair.number;
        if (pair.field !== PAIR.value) continue;
        event.valueStart = pair.start;
        event.valueEnd = pair.end;
      }
    }
    return event;
  }
}
