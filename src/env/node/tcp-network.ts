/**
 * Frames between nodes over TCP, or over TLS where the node has certificates. Every node connects to every other, and sends
 * on the connection it made: one direction each, so no two nodes race over who connects. A connection begins with a hello
 * (peer-hello.ts), which is checked; then length-prefixed frames.
 *
 * Best effort: a frame for a peer that is not connected, or whose queue is full, is dropped. A peer counts as up while
 * both connections stand (a call over one is answered over the other), and as down when either is lost. Frames of one
 * connection arrive in order; a peer that connects anew ends its older connection first. A frame that is too long, and
 * a stranger's hello, end that connection and no other. Peers come and go with the cluster's roster.
 */
import net from 'node:net';
import tls from 'node:tls';
import { QuorateError } from '../../base/errors.ts';
import type { NodeId } from '../../base/ids.ts';
import { protocolOf } from '../../base/wrong-port.ts';
import type { Logger, Network, NetworkHandlers, PeerRoster } from '../env.ts';
import type { Application, Reception } from './founding.ts';
import {
  decodeApplication,
  encodeVerdict,
  foundingAnswer,
  isFoundingQuestion,
} from './founding.ts';
import { FrameSplitter } from './frame-splitter.ts';
import { Newcomers } from './newcomers.ts';
import {
  FIXED_MEMBERS_PROTOCOL,
  HELLO_BYTES_MAX,
  PROTOCOL,
  decodeHello,
  decodeRefusal,
  encodeRefusal,
  helloProblem,
  struckOffReason,
} from './peer-hello.ts';
import type { Hello } from './peer-hello.ts';
import type { LinkOptions, PeerAddress } from './peer-link.ts';
import { PeerLink } from './peer-link.ts';
import { TLS_HANDSHAKE, certificateProblem, tlsAcceptor } from './peer-tls.ts';
import { RefusalLog } from './refusal-log.ts';
import { SERVER_OPTIONS, withSharedReads } from './shared-reads.ts';
import { turnAway } from './wrong-port.ts';

export interface TcpNetworkOptions extends LinkOptions {
  readonly host: string;
  readonly port: number;
  /** The founders. Their addresses here go before those of a roster. */
  readonly peers: readonly PeerAddress[];
  /** Frames that wait for peers, in bytes, an equal share for each; beyond, they are dropped. */
  readonly queuesBytesMax: number;
  /** For nodes that are no peers yet. Missing: they are refused. */
  readonly reception?: Reception;
  /** A member has said that this node is none any more. */
  readonly onStruckOff?: () => void;
}

const FRAME_BYTES_MAX = 256 * 1024 * 1024;
const HIGH_WATER_BYTES = 1 << 20;
const ONLY_NODES =
  'this port is for the other nodes of the cluster: SQL clients have the port that --sql-port names ' +
  '(7432 by default), HTTP the one of --http-port';

export class TcpNetwork implements Network {
  readonly #options: TcpNetworkOptions;
  readonly #log: Logger;
  readonly #refusals: RefusalLog;
  readonly #links = new Map<NodeId, PeerLink>();
  readonly #sockets = new Set<net.Socket>();
  readonly #newcomers = new Newcomers();
  /** The connection on which each peer sends. */
  readonly #inbound = new Map<NodeId, net.Socket>();
  readonly #up = new Set<NodeId>();
  /** Connected peers whose program knows no changes of members. */
  readonly #older = new Set<NodeId>();
  #peers: readonly PeerAddress[];
  /** Undefined as long as the members have never changed. */
  #roster: PeerRoster | undefined;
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
    this.#link(handlers);
  }

  setPeers(roster: PeerRoster): void {
    if (roster.version === 0) return;
    this.#roster = roster;
    this.#peers = roster.nodes.map(({ id, host, peerPort: port }) => {
      return this.#options.peers.find((founder) => founder.id === id) ?? { id, host, port };
    });
    // They would misread what comes now, and hear why when they connect again.
    for (const id of this.#older) this.#inbound.get(id)?.destroy();
    if (this.#handlers !== undefined && this.#server?.listening === true)
      this.#link(this.#handlers);
  }

  send(to: NodeId, frame: Uint8Array): void {
    this.#links.get(to)?.send(frame, this.#options.queuesBytesMax / this.#links.size);
  }

  /** Resolves when the port is free again. */
  stop(): Promise<void> {
    for (const link of this.#links.values()) link.close();
    for (const socket of this.#sockets) socket.destroy();
    const server = this.#server;
    this.#server = undefined;
    if (server === undefined) return Promise.resolve();
    return new Promise((resolve) => server.close(() => resolve()));
  }

  /** The port listened on; of use where 0 was asked for. */
  get port(): number {
    const address = this.#server?.address();
    return typeof address === 'object' && address !== null ? address.port : this.#options.port;
  }

  /** A link to each peer, and no connection with anybody else. */
  #link(handlers: NetworkHandlers): void {
    const { self, onStruckOff } = this.#options;
    for (const [id, link] of this.#links) {
      if (this.#peers.some((peer) => peer.id === id)) continue;
      this.#links.delete(id);
      link.close();
      this.#inbound.get(id)?.destroy();
    }
    for (const peer of this.#peers) {
      if (peer.id === self || this.#links.has(peer.id)) continue;
      const link = new PeerLink(peer, this.#options, {
        refusals: this.#refusals,
        protocol: () => this.#protocol,
        introduction: () => handlers.introduction.own(),
        onChange: () => this.#onChange(peer.id),
        onRefused: (reason) => {
          if (reason === struckOffReason(self)) onStruckOff?.();
        },
      });
      this.#links.set(peer.id, link);
      link.connect();
    }
  }

  get #protocol(): number {
    return this.#roster === undefined ? FIXED_MEMBERS_PROTOCOL : PROTOCOL;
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
        const socket = withSharedReads(accepted, HIGH_WATER_BYTES);
        this.#onAccepted(socket);
        this.#receive(socket);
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
    this.#newcomers.add(socket);
    socket.on('error', () => undefined);
    socket.on('close', () => this.#sockets.delete(socket));
  }

  #receive(socket: net.Socket): void {
    let from: NodeId | undefined;
    let isFirst = true;
    let isRefused = false;
    const splitter = new FrameSplitter();
    socket.on('data', (chunk: Buffer) => {
      // To be read all the same, or the other end would not get the reason.
      if (isRefused) return;
      const protocol = isFirst ? protocolOf(chunk) : undefined;
      isFirst = false;
      if (protocol !== undefined) {
        isRefused = true;
        const { remoteAddress = '?' } = socket;
        this.#refusals.say(
          remoteAddress,
          `refused ${remoteAddress}: it is no node, but a client that speaks ${protocol === 'sql' ? 'SQL' : 'HTTP'}`,
        );
        turnAway(socket, chunk, { protocol, text: ONLY_NODES });
        return;
      }
      splitter.push(chunk);
      // A handler may end the connection; what it had sent by then is not for us.
      while (!socket.destroyed) {
        const frame = splitter.next(from === undefined ? HELLO_BYTES_MAX : FRAME_BYTES_MAX);
        if (frame === undefined) return;
        if (from === undefined) {
          from = this.#admit(frame === 'bad' ? chunk : frame, socket);
          isRefused = from === undefined;
          if (from === undefined) return;
          this.#onHello(from, socket);
        } else if (frame === 'bad') {
          this.#log.warn({ remote: socket.remoteAddress }, 'network: bad frame');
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
      this.#older.delete(from);
      this.#onChange(from);
    });
  }

  #onHello(from: NodeId, socket: net.Socket): void {
    this.#newcomers.remove(socket);
    const older = this.#inbound.get(from);
    if (older !== undefined) {
      // The peer has given it up, or was started anew: what was asked on it will not be answered.
      older.destroy();
      this.#inbound.delete(from);
      this.#onChange(from);
    }
    this.#inbound.set(from, socket);
    this.#onChange(from);
  }

  /** Who has sent this at first. Undefined: it is refused, which both logs will have. */
  #admit(first: Buffer, socket: net.Socket): NodeId | undefined {
    const { remoteAddress = '?' } = socket;
    if (this.#isAnswered(first, socket)) return undefined;
    const hello = decodeHello(first);
    const peer = this.#peers.find(({ id }) => String(id) === hello?.from);
    const who = peer === undefined ? remoteAddress : `from node ${peer.id}`;
    const refusal = decodeRefusal(first);
    const reason =
      this.#tlsProblem(socket, hello, peer?.host) ??
      (refusal === undefined ? this.#helloProblem(first, hello) : undefined) ??
      this.#introductionProblem(hello, peer);
    if (reason === undefined && refusal !== undefined) {
      this.#refusals.say(who, `refused by ${remoteAddress}: ${refusal}`);
      socket.destroy();
      return undefined;
    }
    if (reason === undefined) {
      this.#refusals.forget(who);
      if (peer === undefined) return undefined;
      if (hello?.newest === FIXED_MEMBERS_PROTOCOL) this.#older.add(peer.id);
      else this.#older.delete(peer.id);
      return peer.id;
    }
    this.#refuse(socket, who, reason);
    return undefined;
  }

  #refuse(socket: net.Socket, who: string, reason: string): void {
    this.#refusals.say(who, `refused ${socket.remoteAddress ?? '?'}: ${reason}`);
    socket.end(encodeRefusal(reason));
  }

  /** Whether this is a question of a node that is no peer yet. It needs the certificate that it would need as one. */
  #isAnswered(first: Buffer, socket: net.Socket): boolean {
    const { reception } = this.#options;
    const application = decodeApplication(first);
    if (reception === undefined || (application === undefined && !isFoundingQuestion(first))) {
      return false;
    }
    const problem =
      this.#tlsProblem(socket, undefined, application?.host) ??
      (application === undefined ? undefined : this.#applicationProblem(application));
    if (problem !== undefined) this.#refuse(socket, socket.remoteAddress ?? '?', problem);
    else if (application === undefined) socket.end(foundingAnswer(reception.cluster()));
    else {
      this.#newcomers.remove(socket);
      void reception.admit(application).then((verdict) => {
        socket.end(encodeVerdict(verdict), () => socket.destroy());
      });
    }
    return true;
  }

  #applicationProblem({ clusterId }: Application): string | undefined {
    const { self, clusterId: own } = this.#options;
    if (clusterId !== own) return `node ${self} is of another cluster, "${own}"`;
    const [older] = this.#older;
    if (older === undefined) return undefined;
    return `node ${older} runs a version that knows no changes of members: upgrade it first`;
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
      return `${other} speaks without TLS: start it with --certs DIR`;
    }
    return certificateProblem(socket, { other, self: `node ${self}`, host });
  }

  #helloProblem(first: Buffer, hello: Hello | undefined): string | undefined {
    const { self, clusterId } = this.#options;
    if (hello !== undefined) {
      const members = this.#peers.map(({ id }) => id);
      const isStruckOff = (id: number): boolean =>
        id < (this.#roster?.nextId ?? 0) && !members.some((member) => member === id);
      return helloProblem(hello, {
        protocol: this.#protocol,
        self,
        clusterId,
        members,
        isStruckOff,
      });
    }
    if (first[0] !== TLS_HANDSHAKE) return 'it does not speak as a node does';
    return `node ${self} speaks without TLS: start it with --certs DIR`;
  }
}
