/** The messages between a supervisor and its nodes that implement the shared SQL port (shared-port.ts). */

export const SHARED_PORT_TOPIC = 'shared-port';

/** The environment variable that marks a node whose supervisor has a shared port. */
export const HAS_SHARED_PORT = 'QUORATE_HAS_SHARED_PORT';

export interface NodeLoad {
  /**
   * A starting node rejects logins with 57P03. An unready one has started, but cannot serve now. A closed one is
   * draining or stopping, and takes no connection.
   */
  readonly state: 'starting' | 'ready' | 'unready' | 'closed';
  /** The node's SQL connections through any port, including those that have not logged in. */
  readonly connections: number;
}

/** A client's cancel request that arrived at another node than its session's. The secret is in hexadecimal. */
export interface CancelRequest {
  readonly kind: 'cancel';
  readonly processId: number;
  readonly secret: string;
}

/**
 * A node answers each of these with its `NodeLoad`. A connection comes with the socket's handle, and the node has taken
 * it unless the answer says `closed`.
 */
export type ToNode =
  | { readonly kind: 'probe' }
  | { readonly kind: 'connection'; readonly isTcp: boolean }
  | CancelRequest;

export type ToSupervisor = { readonly kind: 'load'; readonly load: NodeLoad } | CancelRequest;

/** How long a client's cancel request waits for the node of its session. */
export const CANCEL_MAX_MS = 5000;
