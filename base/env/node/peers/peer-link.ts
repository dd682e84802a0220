/**
 * The outgoing connection to one peer, on which this node sends its frames. It reconnects with exponential backoff
 * whenever it is lost.
 *
 * TCP alone would wait about 15 minutes on a connection that a firewall has forgotten, and after a partition it resumes
 * only at its next retransmission. So the peer acknowledges the bytes that it receives, and a connection that stays
 * without an acknowledgement for `ANSWER_MAX_MS` is replaced. A large frame on a slow link is acknowledged in parts.
 */
import net from 'node:net';
import { performance } from 'node:perf_hooks';
import type tls from 'node:tls';
import type { NodeId } from '../../../ids.ts';
import { FrameSplitter, withLength } from './frame-splitter.ts';
import { HELLO_BYTES_MAX, decodeRefusal, encodeHello, encodeRefusal } from './peer-hello.ts';
import { peerResolver } from './peer-resolver.ts';
import { certificateProblem, connectSecurely } from './peer-tls.ts';
import { type PeerTrust, checkPeerUser } from './peer-user.ts';
import type { RefusalLog } from '../net/refusal-log.ts';
import { writeDirectly } from '../net/direct-write.ts';

export interface PeerAddress {
  readonly id: NodeId;
  readonly host: string;
  readonly port: number;
}

export interface LinkOptions extends PeerTrust {
  readonly self: NodeId;
  readonly clusterId: string;
}

/**
 * A frame up to this size is copied into one buffer with its header, because writing one buffer takes half as long as
 * writing two.
 */
const COPY_BYTES_MAX = 64 * 1024;
/** Such small frames may exceed the limit of the queue by this much, so that bulk data cannot displace heartbeats. */
const RESERVE_BYTES = 4 << 20;
const RECONNECT_MIN_MS = 50;
const RECONNECT_MAX_MS = 500;
/** A connection that lasted this long counts as healthy, and resets the reconnect backoff. */
const STEADY_MS = 1000;
/** The longest wait for a TCP connection, for its TLS handshake, and for an acknowledgement. */
const ANSWER_MAX_MS = 2000;
/** The empty frame that the peer sends back when it has received more bytes. */
export const ACKNOWLEDGEMENT = withLength(new Uint8Array(0));

/** The services and callbacks that the network provides to a link. */
interface LinkHost {
  readonly refusals: RefusalLog;
  /** Responsive time, so that a stall of this node is not the peer's silence. */
  readonly nowMs: () => number;
  readonly onTimeout: () => void;
  readonly protocol: () => number;
  readonly introduction: () => string;
  readonly onChange: () => void;
  readonly onRefused: (reason: string) => void;
}

export class PeerLink {
  readonly #peer: PeerAddress;
  readonly #options: LinkOptions;
  readonly #host: LinkHost;
  readonly #lookup = peerResolver();
  #socket: net.Socket | undefined;
  #isConnected = false;
  /** Since when an answer has been due. Undefined if none is. */
  #awaitedMs: number | undefined;
  /** Set from a timeout until the next acknowledgement, because the kernel of a paused peer still accepts connections. */
  #wasSilent = false;
  #isClosed = false;
  #upSinceMs = 0;
  #delayMs = RECONNECT_MIN_MS;
  /** Set while the link waits to connect again. */
  #backoff: NodeJS.Timeout | undefined;

  constructor(peer: PeerAddress, options: LinkOptions, host: LinkHost) {
    this.#peer = peer;
    this.#options = options;
    this.#host = host;
  }

  get isUp(): boolean {
    return this.#isConnected && !this.#wasSilent;
  }

  /** Closes the connection if an answer is overdue. It is then opened again. */
  check(): void {
    if (this.#awaitedMs === undefined || this.#host.nowMs() - this.#awaitedMs < ANSWER_MAX_MS)
      return;
    if (this.isUp) this.#host.onTimeout();
    this.#wasSilent = true;
    this.#socket?.destroy();
  }

  /** Connects now if the link is waiting to do so. */
  skipBackoff(): void {
    if (this.#backoff !== undefined) this.connect();
  }

  connect(): void {
    clearTimeout(this.#backoff);
    this.#backoff = undefined;
    if (this.#isClosed) return;
    const target = { host: this.#peer.host, port: this.#peer.port, lookup: this.#lookup };
    const { certificates } = this.#options;
    if (certificates === undefined) {
      const socket = net.connect({ ...target, noDelay: true, keepAlive: true });
      socket.on('connect', () => {
        checkPeerUser(socket, this.#options, (problem) => this.#onChecked(socket, problem));
      });
      this.#watch(socket);
    } else {
      const socket = connectSecurely(certificates, target);
      socket.on('connect', () => this.#awaitAnswer());
      socket.on('secureConnect', () => this.#onSecure(socket));
      this.#watch(socket);
    }
  }

  #watch(socket: net.Socket): void {
    this.#socket = socket;
    // The resolver has its own timeouts, which may be longer.
    if (net.isIP(this.#peer.host) === 0) socket.on('lookup', () => this.#awaitAnswer());
    else this.#awaitAnswer();
    // A peer sends back only acknowledgements, or a refusal.
    const splitter = new FrameSplitter();
    socket.on('data', (chunk: Buffer) => {
      splitter.push(chunk);
      let answer = splitter.next(HELLO_BYTES_MAX);
      while (answer !== undefined && answer !== 'bad' && answer.length === 0) {
        this.#onAcknowledged();
        answer = splitter.next(HELLO_BYTES_MAX);
      }
      if (answer === undefined) return;
      const reason = answer === 'bad' ? undefined : decodeRefusal(answer);
      socket.destroy();
      if (reason === undefined) return;
      this.#logRefusal(`refused by ${this.#name}: ${reason}`);
      // Until its certificate or user has been accepted, the other end may not be the peer.
      if (this.#isConnected) this.#host.onRefused(reason);
    });
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'ERR_SSL_WRONG_VERSION_NUMBER') {
        this.#logRefusal(`${this.#name} does not use TLS: start it with --certs DIR`);
      } else if (error.code?.startsWith('ERR_SSL_') === true) {
        this.#logRefusal(`TLS handshake with ${this.#name} failed: ${error.code}`);
      }
    });
    socket.on('close', () => this.#onClose());
  }

  #awaitAnswer(): void {
    this.#awaitedMs = this.#host.nowMs();
  }

  #onAcknowledged(): void {
    this.#awaitedMs = undefined;
    if (!this.#wasSilent) return;
    this.#wasSilent = false;
    this.#host.onChange();
  }

  #onSecure(socket: tls.TLSSocket): void {
    const { id, host } = this.#peer;
    const problem = certificateProblem(socket, {
      other: `node ${id}`,
      self: `node ${this.#options.self}`,
      host,
    });
    this.#onChecked(socket, problem);
  }

  #onChecked(socket: net.Socket, problem: string | undefined): void {
    if (problem === undefined) {
      this.#onConnected(socket);
      return;
    }
    this.#logRefusal(`refused ${this.#name}: ${problem}`);
    socket.end(encodeRefusal(problem));
  }

  #onConnected(socket: net.Socket): void {
    const { self: from, clusterId } = this.#options;
    this.#isConnected = true;
    this.#awaitAnswer();
    this.#upSinceMs = performance.now();
    const introduction = this.#host.introduction();
    const protocol = this.#host.protocol();
    socket.write(encodeHello({ protocol, clusterId, from, to: this.#peer.id, introduction }));
    this.#host.onChange();
  }

  get #name(): string {
    const { id, host, port } = this.#peer;
    return `node ${id} at ${host}:${port}`;
  }

  #logRefusal(text: string): void {
    this.#host.refusals.report(`to node ${this.#peer.id}`, text);
  }

  /**
   * Sends a frame, or drops it if the link is down. Returns false if it drops the frame because more than
   * `queueBytesMax` bytes are already queued.
   */
  send(frame: Uint8Array, queueBytesMax: number): boolean {
    const socket = this.#socket;
    if (!this.isUp || socket === undefined) return true;
    this.#awaitedMs ??= this.#host.nowMs();
    const isSmall = frame.length <= COPY_BYTES_MAX;
    if (socket.writableLength > queueBytesMax + (isSmall ? RESERVE_BYTES : 0)) return false;
    if (isSmall) {
      writeDirectly(socket, withLength(frame));
      return true;
    }
    const header = Buffer.allocUnsafe(4);
    header.writeUInt32BE(frame.length);
    socket.cork();
    socket.write(header);
    socket.write(frame);
    socket.uncork();
    return true;
  }

  close(): void {
    this.#isClosed = true;
    this.#socket?.destroy();
  }

  #onClose(): void {
    const wasConnected = this.#isConnected;
    this.#isConnected = false;
    this.#awaitedMs = undefined;
    if (wasConnected) {
      if (performance.now() - this.#upSinceMs >= STEADY_MS) {
        this.#delayMs = RECONNECT_MIN_MS;
        this.#host.refusals.forget(`to node ${this.#peer.id}`);
      }
      this.#host.onChange();
    }
    if (this.#isClosed) return;
    const delayMs = this.#delayMs * (0.5 + Math.random() / 2);
    this.#backoff = setTimeout(() => this.connect(), delayMs).unref();
    this.#delayMs = Math.min(this.#delayMs * 2, RECONNECT_MAX_MS);
  }
}
