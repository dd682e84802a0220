/** Lists the members for etcd's clients. The membership record has no client ports, so each node is asked. */
import type { Clock } from '../../../../base/env/env.ts';
import type { NodeId } from '../../../../base/ids.ts';
import { isOwnMachine, withPort } from '../../../../base/ip-address.ts';
import type { KvPeers, PeerQuestion } from '../../../../base/kv/peer-question.ts';

/** The list is public, so the peers are asked at most this often. */
const REFRESH_MS = 1000;

export interface EtcdEndpoint {
  readonly host: string;
  readonly port: number;
  readonly tls: 'off' | 'optional' | 'required';
}

export const ETCD_QUESTIONS: { readonly endpoint: PeerQuestion<object, EtcdEndpoint> } = {
  endpoint: {
    kind: 'etcd endpoint',
    purpose: "Report the address at which the node serves etcd's API.",
  },
};

export interface MembersOptions {
  readonly self: NodeId;
  readonly own: EtcdEndpoint;
  readonly clock: Clock;
  readonly peers: KvPeers;
  readonly nodes: () => readonly {
    readonly id: NodeId;
    readonly host: string;
    readonly peerPort: number;
  }[];
}

export interface Member {
  readonly id: number;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
}

export class Members {
  readonly #options: MembersOptions;
  /** A node that does not reply keeps its last known endpoint, so that clients return to it after a restart. */
  readonly #endpoints = new Map<NodeId, EtcdEndpoint>();
  #refresh: { readonly done: Promise<unknown>; readonly atMs: number } | undefined;

  constructor(options: MembersOptions) {
    this.#options = options;
    this.#endpoints.set(options.self, options.own);
    options.peers.onQuestion(ETCD_QUESTIONS.endpoint, () => options.own);
  }

  /** A client that uses TLS gets `https` URLs where possible. Any other client gets them only where necessary. */
  async list(isEncrypted: boolean): Promise<readonly Member[]> {
    const { self, own, clock, nodes } = this.#options;
    const nowMs = clock.monotonicMs();
    if (this.#refresh === undefined || nowMs > this.#refresh.atMs + REFRESH_MS) {
      this.#refresh = { done: Promise.all(nodes().map(({ id }) => this.#ask(id))), atMs: nowMs };
    }
    await this.#refresh.done;
    const ownHost = nodes().find(({ id }) => id === self)?.host;
    return nodes().map(({ id, host, peerPort }) => {
      const endpoint = this.#endpoints.get(id);
      // The loopback address of another machine would lead the client to the wrong node.
      const isUsable =
        endpoint !== undefined &&
        (host === ownHost || isOwnMachine(host) || !isOwnMachine(endpoint.host));
      return {
        id,
        name: `node${id}`,
        peerUrls: [urlOf({ host, port: peerPort, tls: own.tls }, true)],
        clientUrls: isUsable ? [urlOf(endpoint, isEncrypted)] : [],
      };
    });
  }

  async #ask(node: NodeId): Promise<void> {
    const { self, peers } = this.#options;
    const endpoint =
      node === self ? undefined : await peers.askPeer(node, ETCD_QUESTIONS.endpoint, {});
    if (endpoint !== undefined) this.#endpoints.set(node, endpoint);
  }
}

function urlOf({ host, port, tls }: EtcdEndpoint, prefersTls: boolean): string {
  const hasTls = tls === 'required' || (tls === 'optional' && prefersTls);
  return `${hasTls ? 'https' : 'http'}://${withPort(host, port)}`;
}
