/** Questions that the SQL layer of one node asks that of another. Both sides take their types from a declaration. */
import type { NodeId } from '../ids.ts';
import type { MaybePromise } from '../maybe-promise.ts';

export interface PeerQuestion<Request extends object, Reply> {
  /** The name on the wire. It travels in the same object as the fields of the request, which must be plain data. */
  readonly kind: string;
  /** Set if the oldest peer lacks the question: the first release that answers it. Older nodes are not asked. */
  readonly since?: number;
  /** Set if the usual short timeout is not enough. */
  readonly timeoutMs?: number;
  /** Set if one request serves many clients. Its frame and that of the reply then wait for no others. */
  readonly isUrgent?: boolean;
  /** For the manual. */
  readonly purpose: string;
  /** Never set. It only carries the types. */
  readonly signature?: (request: Request) => Reply;
}

export function question<Request extends object, Reply>(
  declared: PeerQuestion<Request, Reply>,
): PeerQuestion<Request, Reply> {
  return declared;
}

/** The part of `KvClient` through which the SQL layers of the nodes talk to each other. */
export interface KvPeers {
  /**
   * Returns the node's reply, or undefined if none arrives in time or its SQL layer has not started. The node handles
   * the request at most once.
   */
  askPeer<Request extends object, Reply>(
    node: NodeId,
    question: PeerQuestion<Request, Reply>,
    request: NoInfer<Request>,
  ): Promise<Reply | undefined>;
  /** Asks all other nodes, and returns the replies that arrive in time. `onSilent` receives the remaining nodes. */
  askPeers<Request extends object, Reply>(
    question: PeerQuestion<Request, Reply>,
    request: NoInfer<Request>,
    onSilent?: (node: NodeId) => void,
  ): Promise<readonly Reply[]>;
  onQuestion<Request extends object, Reply>(
    question: PeerQuestion<Request, Reply>,
    answer: NoInfer<(request: Request) => MaybePromise<Reply>>,
  ): void;
}
