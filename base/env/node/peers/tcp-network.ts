/**
 * The real network between nodes: frames over TCP, or over TLS if the node has certificates. Every node connects to
 * every other and sends only on the connection that it opened, so two nodes never race to connect. A connection starts
 * with a hello (peer-hello.ts), which is validated, followed by length-prefixed frames.
 *
 * Delivery is best effort: a frame is dropped if its peer is not connected or the peer's queue is full. A peer counts
 * as up only while both connections exist, because a request on one is answered on the other. Frames on one connection
 * arrive in order, and a peer's new connection closes its old one. An oversized frame or an invalid hello closes only
 * that connection. The dialing node replaces a silent connection (peer-link.ts). The set of peers follows the cluster's
 * membership record.
 */
import net from 'node:net';
import tls from 'node:tls';
import { QuorateError } from '../../../errors.ts';
import type { NodeId } from '../../../ids.ts';
import type { ResponsiveClock } from '../../../responsive-clock.ts';
import { protocolOf } from '../../../wrong-port.ts';
import type { Logger, Network, NetworkHandlers, PeerMembership } from '../../env.ts';
import type { JoinHandler, ReceivedJoinRequest } from './join-protocol.ts';
import {
  decodeJoinRequest,
  encodeJoinResponse,
  encodeClusterInfo,
  isClusterQuery,
} from './join-protocol.ts';
import { FrameSplitter } from './frame-splitter.ts';
import { PendingHandshakes } from './pending-handshakes.ts';
import {
  HELLO_BYTES_MAX,
  decodeHello,
  decodeRefusal,
  encodeRefusal,
  helloProblem,
  oldestPeerAt,
  removedNodeReason,
} from './peer-hello.ts';
import type { Hello } from './peer-hello.ts';
import type { LinkOptions, PeerAddress } from './peer-link.ts';
import { ACKNOWLEDGEMENT, PeerLink } from './peer-link.ts';
import { TLS_HANDSHAKE, certificateProblem, tlsAcceptor } from './peer-tls.ts';
import { checkPeerUser } from './peer-user.ts';
import { writeDirectly } from '../net/direct-write.ts';
import { RefusalLog } from '../net/refusal-log.ts';
import { SERVER_OPTIONS, withSharedReads } from '../net/shared-reads.ts';
import { rejectWrongPort } from '../net/wrong-port.ts';
import { OLDEST_PEER_VERSION, RELEASE_VERSION } from '../../../version.ts';

export interface TcpNetworkOptions extends LinkOptions {
  readonly host: string;
  readonly port: number;
  /** The founding members. Their addresses here take precedence over those in the membership record. */
  readonly peers: readonly PeerAddress[];
  /** Limit on the bytes queued for all peers, divided equally among them. Frames beyond a peer's share are dropped. */
  readonly queuesBytesMax: number;
  /** The clock that judges a peer's silence. */
  readonly clock: Pick<ResponsiveClock, 'nowMs'>;
  readonly onDropped?: () => void;
  /** Called when a silent connection is replaced. */
  readonly onTimeout?: () => void;
  /** Handles requests from nodes that are not peers yet. If omitted, they are rejected. */
  readonly reception?: JoinHandler;
  /** Called when a member reports that this node was removed from the cluster. */
  readonly onRemoved?: () => void;
}

const FRAME_BYTES_MAX = 256 * 1024 * 1024;
const HIGH_WATER_BYTES = 1 << 20;
/** The interval at which received bytes are acknowledged, and links are checked. */
const TICK_MS = 250;
const ONLY_NODES =
  'this port is for the other nodes of the cluster: connect SQL clients to the port set by --sql-port ' +
  '(7432 by default), and HTTP clients to the port set by --http-port';

export class TcpNetwork implements Network {
  readonly #options: TcpNetworkOptions;
  readonly #log: Logger;
  readonly #refusals: RefusalLog;
  readonly #links = new Map<NodeId, PeerLink>();
  readonly #sockets = new Set<net.Socket>();
  readonly #pendingHandshakes = new PendingHandshakes();
  readonly #inbound = new Map<NodeId, net.Socket>();
  /** The peers that have sent bytes since their last acknowledgement. */
  readonly #unacknowledged = new Set<NodeId>();
  readonly #up = new Set<NodeId>();
  /** The release of each peer, from the hello of its latest connection. */
  readonly #releases = new Map<NodeId, number>();
  #clusterVersion = OLDEST_PEER_VERSION;
  #peers: readonly PeerAddress[];
  /** The membership record. Undefined as long as membership has never changed. */
  #membership: PeerMembership | undefined;
  #ticker: NodeJS.Timeout | undefined;
  #server: net.Server | undefined;
  #handlers: NetworkHandlers | undefined;

  constructor(options: TcpNetworkOptions, log: Logger) {
    this.#options = options;
    this.#peers = options.peers;
    this.#log = log;
    this.#refusals = new RefusalLog(log);
  }

  async start(handlers: NetworkHandlers): Promise<void> {
    this.#handlers = handlers;
    await this.#listen();
    this.#ticker = setInterval(() => this.#tick(), TICK_MS).unref();
    this.#updateLinks(handlers);
  }

  setPeers(membership: PeerMembership): void {
    if (membership.version === 0) return;
    this.#membership = membership;
    this.#peers = membership.nodes.map(({ id, host, peerPort: port }) => {
      return this.#options.peers.find((founder) => founder.id === id) ?? { id, host, port };
    });
    this.#updateLinksIfListening();
  }

  setClusterVersion(version: number): void {
    this.#clusterVersion = version;
    // Older peers get the reason when they reconnect.
    for (const [id, release] of this.#releases) if (release < version) this.#disconnect(id);
    this.#updateLinksIfListening();
  }

  #updateLinksIfListening(): void {
    if (this.#handlers !== undefined && this.#server?.listening === true)
      this.#updateLinks(this.#handlers);
  }

  #tick(): void {
    for (const peer of this.#unacknowledged) this.#acknowledge(peer);
    this.#unacknowledged.clear();
    for (const link of this.#links.values()) link.check();
  }

  #acknowledge(peer: NodeId): void {
    const socket = this.#inbound.get(peer);
    if (socket?.writableLength === 0) writeDirectly(socket, ACKNOWLEDGEMENT);
  }

  #disconnect(peer: NodeId): void {
    const link = this.#links.get(peer);
    this.#links.delete(peer);
    link?.close();
    this.#inbound.get(peer)?.destroy();
  }

  send(to: NodeId, frame: Uint8Array): void {
    const { queuesBytesMax, onDropped } = this.#options;
    if (this.#links.get(to)?.send(frame, queuesBytesMax / this.#links.size) === false)
      onDropped?.();
  }

  /** Closes all connections, and resolves when the port is free again. */
  stop(): Promise<void> {
    clearInterval(this.#ticker);
    for (const link of this.#links.values()) link.close();
    for (const socket of this.#sockets) socket.destroy();
    const server = this.#server;
    this.#server = undefined;
    if (server === undefined) return Promise.resolve();
    return new Promise((resolve) => server.close(() => resolve()));
  }

  /** The port that the server listens on. Useful if the configured port was 0. */
  get port(): number {
    const address = this.#server?.address();
    return typeof address === 'object' && address !== null ? address.port : this.#options.port;
  }

  /** Opens a link to each current peer, and closes the connections to former peers. */
  #updateLinks(handlers: NetworkHandlers): void {
    const { self, clock, onRemoved, onTimeout } = this.#options;
    for (const id of this.#links.keys()) {
      if (!this.#peers.some((peer) => peer.id === id)) this.#disconnect(id);
    }
    for (const peer of this.#peers) {
      if (peer.id === self || this.#links.has(peer.id)) continue;
      const link = new PeerLink(peer, this.#options, {
        refusals: this.#refusals,
        nowMs: () => clock.nowMs(),
        onTimeout: () => {
          this.#log.info({ peer: peer.id }, 'network: replacing a silent connection to a peer');
          onTimeout?.();
        },
        protocol: () => oldestPeerAt(this.#clusterVersion),
        introduction: () => handlers.introduction.own(),
        onChange: () => this.#onChange(peer.id),
        onRefused: (reason) => {
          if (reason === removedNodeReason(self)) onRemoved?.();
        },
      });
      this.#links.set(peer.id, link);
      link.connect();
    }
  }

  #onChange(peer: NodeId): void {
    const isUp = this.#links.get(peer)?.isUp === true && this.#inbound.has(peer);
    if (isUp === this.#up.has(peer)) return;
    if (isUp) {
      this.#up.add(peer);
      this.#handlers?.onPeerUp(peer);
    } else {
      this.#up.delete(peer);
      this.#handlers?.onPeerDown(peer);
    }
  }

  #listen(): Promise<void> {
    const { host, port } = this.#options;
    const server = this.#makeServer();
    this.#server = server;
    // A failed accept, for example during a shortage of memory, loses only that connection.
    server.on('error', () => undefined);
    return new Promise((resolve, reject) => {
      server.once('error', (error: NodeJS.ErrnoException) => {
        const isTaken = error.code === 'EADDRINUSE';
        const what = isTaken ? 'is taken' : `cannot be used (${error.code ?? ''})`;
        reject(new QuorateError('port_taken', `port ${port} on ${host} ${what}`, {}, error));
      });
      server.listen({ host, port, exclusive: true }, () => resolve());
    });
  }

  #makeServer(): net.Server {
    const { certificates } = this.#options;
    const options = { noDelay: true, highWaterMark: HIGH_WATER_BYTES };
    if (certificates === undefined) {
      return net.createServer({ ...options, ...SERVER_OPTIONS }, (accepted) => {
        const socket = withSharedReads(accepted, HIGH_WATER_BYTES, true).pause();
        this.#onAccepted(socket);
        checkPeerUser(socket, this.#options, (problem) => this.#receive(socket.resume(), problem));
      });
    }
    const secure = tlsAcceptor(certificates, {
      onSecure: (socket) => this.#receive(socket),
      onPlain: (socket) => this.#receive(socket),
    });
    return net.createServer(options, (socket) => {
      this.#onAccepted(socket);
      secure(socket);
    });
  }

  #onAccepted(socket: net.Socket): void {
    this.#sockets.add(socket);
    this.#pendingHandshakes.add(socket);
    socket.on('error', () => undefined);
    socket.on('close', () => this.#sockets.delete(socket));
  }

  /** With a `problem`, the connection is refused at its first frame. */
  #receive(socket: net.Socket, problem?: string): void {
    let from: NodeId | undefined;
    let isFirst = true;
    let isRefused = false;
    const splitter = new FrameSplitter();
    socket.on('data', (chunk: Buffer) => {
      // Keep reading and discarding data, or the other end might not receive the refusal.
      if (isRefused) return;
      const protocol = isFirst ? protocolOf(chunk) : undefined;
      isFirst = false;
      if (protocol !== undefined) {
        isRefused = true;
        const { remoteAddress = '?' } = socket;
        this.#refusals.report(
          remoteAddress,
          `refused ${remoteAddress}: ${protocol === 'sql' ? 'a SQL' : 'an HTTP'} client connected to the peer port`,
        );
        rejectWrongPort(socket, chunk, { protocol, text: ONLY_NODES });
        return;
      }
      if (from !== undefined) this.#unacknowledged.add(from);
      splitter.push(chunk);
      // A handler may close the connection, and any frames still buffered must then be ignored.
      while (!socket.destroyed) {
        const frame = splitter.next(from === undefined ? HELLO_BYTES_MAX : FRAME_BYTES_MAX);
        if (frame === undefined) return;
        if (from === undefined) {
          if (problem === undefined) from = this.#admit(frame === 'bad' ? chunk : frame, socket);
          else this.#refuse(socket, socket.remoteAddress ?? '?', problem);
          isRefused = from === undefined;
          if (from === undefined) return;
          this.#onHello(from, socket);
        } else if (frame === 'bad') {
          this.#log.warn(
            { remote: socket.remoteAddress },
            'network: closing a connection that sent an invalid frame',
          );
          socket.destroy();
        } else {
          this.#handlers?.onFrame(from, frame);
        }
      }
    });
    socket.on('error', () => undefined);
    socket.on('close', () => {
      if (from === undefined || this.#inbound.get(from) !== socket) return;
      this.#inbound.delete(from);
      this.#releases.delete(from);
      this.#onChange(from);
    });
  }

  #onHello(from: NodeId, socket: net.Socket): void {
    this.#pendingHandshakes.remove(socket);
    const older = this.#inbound.get(from);
    if (older !== undefined) {
      // The peer has reconnected or restarted. Report it as down first, because outstanding requests will get no
      // response.
      older.destroy();
      this.#inbound.delete(from);
      this.#onChange(from);
    }
    this.#inbound.set(from, socket);
    this.#unacknowledged.add(from);
    this.#acknowledge(from);
    // Otherwise a restarted peer gets its links at different times, and the later ones are taken for broken.
    this.#links.get(from)?.skipBackoff();
    this.#onChange(from);
  }

  /**
   * Validates a connection's first frame and returns the peer's id. Returns undefined for a join request, or for a
   * refusal, which both nodes log.
   */
  #admit(first: Buffer, socket: net.Socket): NodeId | undefined {
    const { remoteAddress = '?' } = socket;
    if (this.#handleJoinFrame(first, socket)) return undefined;
    const hello = decodeHello(first);
    const peer = this.#peers.find(({ id }) => String(id) === hello?.from);
    const who = peer === undefined ? remoteAddress : `from node ${peer.id}`;
    const refusal = decodeRefusal(first);
    const reason =
      this.#tlsProblem(socket, hello, peer?.host) ??
      (refusal === undefined ? this.#helloProblem(first, hello) : undefined) ??
      this.#introductionProblem(hello, peer);
    if (reason === undefined && refusal !== undefined) {
      this.#refusals.report(who, `refused by ${remoteAddress}: ${refusal}`);
      socket.destroy();
      return undefined;
    }
    if (reason === undefined) {
      this.#refusals.forget(who);
      if (peer === undefined || hello === undefined) return undefined;
      this.#releases.set(peer.id, hello.newest);
      return peer.id;
    }
    this.#refuse(socket, who, reason);
    return undefined;
  }

  #refuse(socket: net.Socket, who: string, reason: string): void {
    this.#refusals.report(who, `refused ${socket.remoteAddress ?? '?'}: ${reason}`);
    socket.end(encodeRefusal(reason));
  }

  /**
   * Handles the frame if it is a bootstrap or join request, and returns true in that case. The sender needs the same
   * certificate as it would as a peer.
   */
  #handleJoinFrame(first: Buffer, socket: net.Socket): boolean {
    const { reception } = this.#options;
    const application = decodeJoinRequest(first);
    if (reception === undefined || (application === undefined && !isClusterQuery(first))) {
      return false;
    }
    const problem =
      this.#tlsProblem(socket, undefined, application?.host) ??
      (application === undefined ? undefined : this.#joinRequestProblem(application));
    if (problem !== undefined) this.#refuse(socket, socket.remoteAddress ?? '?', problem);
    else if (application === undefined) socket.end(encodeClusterInfo(reception.cluster()));
    else {
      this.#pendingHandshakes.remove(socket);
      void reception.admit(application).then((verdict) => {
        socket.end(encodeJoinResponse(verdict), () => socket.destroy());
      });
    }
    return true;
  }

  #joinRequestProblem({ clusterId, release }: ReceivedJoinRequest): string | undefined {
    const { self, clusterId: own } = this.#options;
    if (clusterId !== own) return `node ${self} belongs to another cluster, "${own}"`;
    // Another member may be raising the cluster version to this node's release right now.
    if (release < RELEASE_VERSION) {
      return `the new node runs version ${release}, but node ${self} runs version ${RELEASE_VERSION}: upgrade the new node`;
    }
    return undefined;
  }

  #introductionProblem(
    hello: Hello | undefined,
    peer: PeerAddress | undefined,
  ): string | undefined {
    if (hello === undefined || peer === undefined) return undefined;
    return this.#handlers?.introduction.refusalOf(peer.id, hello.introduction);
  }

  #tlsProblem(
    socket: net.Socket,
    hello: Hello | undefined,
    host: string | undefined,
  ): string | undefined {
    const { self, certificates } = this.#options;
    if (certificates === undefined) return undefined;
    const other = hello === undefined ? (socket.remoteAddress ?? '?') : `node ${hello.from}`;
    if (!(socket instanceof tls.TLSSocket)) {
      return `${other} does not use TLS: start it with --certs DIR`;
    }
    return certificateProblem(socket, { other, self: `node ${self}`, host });
  }

  #helloProblem(first: Buffer, hello: Hello | undefined): string | undefined {
    const { self, clusterId } = this.#options;
    if (hello !== undefined) {
      const members = this.#peers.map(({ id }) => id);
      const isRemoved = (id: number): boolean =>
        id < (this.#membership?.nextId ?? 0) && !members.some((member) => member === id);
      return helloProblem(hello, {
        protocol: this.#clusterVersion,
        self,
        clusterId,
        members,
        isRemoved,
      });
    }
    if (first[0] !== TLS_HANDSHAKE) return 'it does not use the Quorate peer protocol';
    return `node ${self} does not use TLS: start it with --certs DIR`;
  }
}
