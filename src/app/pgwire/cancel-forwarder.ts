/**
 * Forwards cancel requests to the node of their session. A client sends such a request on a new connection, which a load
 * balancer gives to any node. The session's node checks the secret.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { KvPeers, PeerQuestion } from '../../../base/kv/peer-question.ts';
import { nodeOfProcess } from '../../../base/process-ids.ts';

/** A cancel request needs no login, so a flood of them must not crowd out the node's other calls. */
const FORWARDS_MAX = 1024;

interface CancelKey {
  readonly processId: number;
  readonly secret: Uint8Array;
}

export const CANCEL_QUESTION: PeerQuestion<CancelKey, true> = {
  kind: 'cancel request',
  timeoutMs: 5000,
  purpose: "Deliver a client's cancel request to the node of its session.",
};

export interface ClusterPeers {
  readonly questions: KvPeers;
  readonly ids: () => readonly NodeId[];
}

export class CancelForwarder {
  readonly #peers: ClusterPeers;
  #forwardCount = 0;

  constructor(peers: ClusterPeers, cancel: (processId: number, secret: Uint8Array) => void) {
    this.#peers = peers;
    peers.questions.onQuestion(CANCEL_QUESTION, ({ processId, secret }) => {
      cancel(processId, secret);
      return true as const;
    });
  }

  /** Resolves to true once the session's node has handled the request. The process id may be any number. */
  async forward(processId: number, secret: Uint8Array): Promise<boolean> {
    const { questions, ids } = this.#peers;
    const node = ids().find((id) => id === nodeOfProcess(processId));
    if (node === undefined || this.#forwardCount >= FORWARDS_MAX) return false;
    this.#forwardCount++;
    try {
      return (await questions.askPeer(node, CANCEL_QUESTION, { processId, secret })) === true;
    } finally {
      this.#forwardCount--;
    }
  }
}
