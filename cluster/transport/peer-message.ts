/** The declaration of a message between nodes. The sender and the handler both take their types from it. */
import type { BodyCodec } from './body-codec.ts';
import { msgpack } from './body-codec.ts';
import type { Urgency } from './outgoing-frames.ts';

interface Declaration {
  /** The name on the wire. */
  readonly name: string;
  /** Set if the oldest peer lacks the message: the first release that handles it. It is not sent to an older node. */
  readonly since?: number | undefined;
  /** Set for a periodic cast that gets no response. After any other message, silence makes the receiver a suspect. */
  readonly isUnanswered?: boolean;
  /** For the request. The default is `prompt`. */
  readonly urgency?: Urgency;
  /** The sender and the receiver, for the manual. */
  readonly route: string;
  /** For the manual. */
  readonly purpose: string;
}

export interface PeerMessage<Request, Reply = void> extends Declaration {
  readonly request: BodyCodec<Request>;
  readonly reply: BodyCodec<Reply>;
}

export interface PeerCall<Request, Reply> extends PeerMessage<Request, Reply> {
  /** How long the caller waits for the reply, unless it passes its own timeout. */
  readonly timeoutMs: number;
}

/** Declares a one-way message, which may be lost. */
export function cast<Request>(
  declared: Declaration & Partial<Pick<PeerMessage<Request>, 'request'>>,
): PeerMessage<Request> {
  return { request: msgpack(), reply: msgpack(), ...declared };
}

/** Declares a request with a reply. */
export function call<Request, Reply>(
  declared: Declaration & Partial<PeerCall<Request, Reply>> & { readonly timeoutMs: number },
): PeerCall<Request, Reply> {
  return { request: msgpack(), reply: msgpack(), ...declared };
}
