/**
 * The RPC layer between nodes, on top of the `Network` port. It carries Raft messages, casts (one-way messages) and
 * calls (request and response). All messages to a peer in one event-loop iteration are batched into one frame. If
 * the link to the peer is broken, other nodes forward the frame (see `Relay`).
 *
 *   frame    stamp (HLC, wall clock for CLOCK-4, sender's epoch, sequence number), then messages
 *   message  kind, fields, body (encoded by the message's codec, or by Raft)
 *
 * A call is handled at most once: the calls and casts of a duplicate frame are ignored (see `FrameWindow`).
 *
 * A call ends with its response, a timeout, cancellation by the caller (which is forwarded to the peer), or the loss of
 * the peer (see `PeerMonitor`). After a failure, `maybeDelivered` reports whether the peer may have handled the call.
 * A frame can also be lost while its peer stays up, at a relay or in a full queue. So a caller asks about its slow calls
 * every second, and gives up those that the peer is not handling.
 *
 * Undecodable input is logged, and the rest of its frame is dropped. A message is never sent to a peer whose release is
 * too old to handle it: the cast is dropped, or the call fails.
 */
import { ChurnMap } from '../../base/collections/churn-map.ts';
import { ByteDecodeError, ByteReader } from '../../base/bytes.ts';
import { QuorateError } from '../../base/errors.ts';
import type { CancelListener, Cancellation } from '../../base/cancellation.ts';
import type { NodeId, RangeId } from '../../base/ids.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isPromise } from '../../base/maybe-promise.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { Env, Introduction, Network } from '../../base/env/env.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { BodyCodec } from './body-codec.ts';
import { writeSized } from './body-codec.ts';
import type { Deadline } from './deadlines.ts';
import { Deadlines } from './deadlines.ts';
import { ENVELOPE_MARK } from './envelope.ts';
import { FrameSenders } from './frame-senders.ts';
import { FrameWindow } from './frame-window.ts';
import { IncomingCall, IncomingCalls } from './incoming-calls.ts';
import type { Urgency } from './outgoing-frames.ts';
import { KIND_GENERATION, KIND_REVOCATION_MARK, OutgoingFrames } from './outgoing-frames.ts';
import type { Ping } from './peer-monitor.ts';
import { PeerMonitor } from './peer-monitor.ts';
import type { PeerCall, PeerMessage } from './peer-message.ts';
import { Relay } from './relay.ts';
import { must } from '../../base/assert.ts';
import { readTs } from '../protocol/codec-parts.ts';

export type TransportErrorCode =
  | 'peer_down'
  | 'timeout'
  | 'lost'
  | 'remote'
  | 'aborted'
  | 'overloaded'
  | 'unsupported';

export class TransportError extends QuorateError<TransportErrorCode> {
  override readonly name = 'TransportError';
  /** Whether the peer may have handled the request. */
  readonly maybeDelivered: boolean;

  constructor(code: TransportErrorCode, message: string, maybeDelivered: boolean) {
    super(code, message, { ambiguous: maybeDelivered });
    this.maybeDelivered = maybeDelivered;
  }
}

export interface CallContext {
  readonly from: NodeId;
  /** Returns a cancellation that fires when the caller gives up or its node is lost. It is created on first use. */
  cancellation(): Cancellation;
}

export type Handler<Request, Reply> = (body: Request, context: CallContext) => MaybePromise<Reply>;

export interface CallOptions {
  readonly timeoutMs?: number;
  readonly urgency?: Urgency | undefined;
  readonly cancellation?: Cancellation | undefined;
}

export interface TransportPorts {
  readonly self: NodeId;
  /** False if the shortcut `shared-frames` is off. */
  readonly mayDelayFrames?: boolean;
  /** Returns the other members. */
  peers(): readonly NodeId[];
  /** Returns the release that the peer is known to run at least. */
  versionOf(peer: NodeId): number;
  /** Returns the HLC value for a frame that is about to be sent. */
  readHlc(): Timestamp;
  /** Receives the sender's clock readings, before any message of the frame is handled. */
  onStamp(from: NodeId, hlc: Timestamp, wallMs: number): void;
  /**
   * Receives the sender's acceptor generation, before any other message of the frame is handled (CLOCK-3). It is not
   * called for generation 0.
   */
  onGeneration?(generation: number): void;
  /** Returns the revocation mark to send ahead of a message, or 0 to send none (ACCESS-1). */
  readonly revocationMark?: () => Timestamp;
  onRevocationMark?(mark: Timestamp): void;
}

type RaftWatcher = (to: NodeId, range: RangeId, bytes: Uint8Array) => void;

/** An outgoing cast, call or reply. A call and its reply have the same `id`, which is unique for the calling node. */
export interface SentMessage {
  readonly kind: 'cast' | 'call' | 'reply';
  readonly to: NodeId;
  readonly name: string;
  readonly id: number | undefined;
  readonly body: unknown;
}

const KIND_RAFT = 1;
const KIND_CALL = 2;
const KIND_ANSWER = 3;
const KIND_FAILURE = 4;
const KIND_CAST = 5;
const KIND_CANCEL = 6;
/** A ping without gossip. */
const KIND_PING = 7;

const OUTSTANDING_MAX = 100_000;
/** The interval at which an unanswered call is checked, in ticks of the failure detector. */
const CHECK_TICKS = 4;
const EPOCH_MAX = 2 ** 52;
/** Bounds the first call id, so that ids are small integers, which V8 handles cheaply as map keys. */
const FIRST_ID_MAX = 2 ** 30;

interface Method {
  readonly message: PeerMessage<unknown, unknown>;
  readonly handler: Handler<unknown, unknown>;
  readonly urgencyOf: ((request: unknown, reply: unknown) => Urgency) | undefined;
}

class OutgoingCall implements Deadline, CancelListener {
  readonly id: number;
  readonly to: NodeId;
  readonly codec: BodyCodec<unknown>;
  readonly cancellation: Cancellation | undefined;
  readonly #giveUp: (id: number, error: TransportError) => void;
  resolve!: (body: unknown) => void;
  reject!: (error: TransportError) => void;
  readonly answer = new Promise((resolve, reject) => {
    this.resolve = resolve;
    this.reject = reject;
  });
  waitedTicks = 0;
  deadlineMs = 0;
  slot = -1;

  constructor(
    id: number,
    to: NodeId,
    codec: BodyCodec<unknown>,
    cancellation: Cancellation | undefined,
    giveUp: (id: number, error: TransportError) => void,
  ) {
    this.id = id;
    this.to = to;
    this.codec = codec;
    this.cancellation = cancellation;
    this.#giveUp = giveUp;
  }

  onCancelled(): void {
    this.#giveUp(this.id, new TransportError('aborted', 'cancelled', true));
  }

  onExpired(): void {
    this.#giveUp(this.id, new TransportError('timeout', `node ${this.to} did not answer`, true));
  }
}

export class Transport {
  readonly senders = new FrameSenders();
  readonly #env: Env;
  readonly #network: Network;
  readonly #ports: TransportPorts;
  readonly #methods = new Map<string, Method>();
  readonly #frames: OutgoingFrames;
  readonly #outstanding = new ChurnMap<number, OutgoingCall>();
  readonly #incoming = new IncomingCalls();
  readonly #peerMonitor: PeerMonitor;
  readonly #relay: Relay;
  readonly #deadlines: Deadlines;
  readonly #windows = new Map<NodeId, FrameWindow>();
  /**
   * The last call id used. Ids start at a random value, so that a response meant for an earlier process of this node
   * matches no call.
   */
  #lastId: number;
  /** The handshake exchanged with each peer on connection. It must be set before `start`. */
  introduction: Introduction = { own: () => '', refusalOf: () => undefined };
  /** Set by tools that trace the traffic. Raft messages go to `watchRaft` instead. */
  onSent: ((message: SentMessage) => void) | undefined;
  onFrameSent: ((to: NodeId) => void) | undefined;
  /** Set by the simulator. The caller of a failed handler only sees an unknown outcome, and would hide a bug. */
  onHandlerError: ((error: unknown) => void) | undefined;
  #onRaft: ((from: NodeId, range: RangeId, bytes: Uint8Array) => void) | undefined;
  #raftWatchers: readonly RaftWatcher[] = [];
  readonly #peerWatchers: ((peer: NodeId, isUp: boolean) => void)[] = [];

  constructor(env: Env, network: Network, ports: TransportPorts) {
    this.#env = env;
    this.#network = network;
    this.#ports = ports;
    this.#deadlines = new Deadlines(env);
    const epoch = Math.floor(env.random.next() * EPOCH_MAX);
    this.#lastId = epoch % FIRST_ID_MAX;
    this.#frames = new OutgoingFrames(env, {
      epoch,
      mayDelay: ports.mayDelayFrames ?? true,
      readHlc: () => ports.readHlc(),
      revocationMark: ports.revocationMark,
      send: (to, frame) => {
        this.onFrameSent?.(to);
        this.#relay.send(to, frame);
      },
    });
    this.#peerMonitor = new PeerMonitor(env, {
      ping: (peer, ping) => this.#ping(peer, ping),
      onChange: (peer, isUp) => this.#onPeer(peer, isUp),
      onTick: () => {
        this.#relay.onTick();
        this.#checkSlowCalls();
      },
    });
    this.#relay = new Relay({
      env,
      network,
      monitor: this.#peerMonitor,
      self: ports.self,
      epoch,
      peers: () => ports.peers(),
      introduction: () => this.introduction,
      onFrame: (from, frame) => this.#onFrame(from, frame, true),
    });
    this.register(MESSAGES.checkCalls, (ids, { from }) => {
      const lost = ids.filter((id) => !this.#incoming.of(from).has(id));
      if (lost.length > 0) this.cast(from, MESSAGES.lostCalls, lost);
    });
    this.register(MESSAGES.lostCalls, (ids, { from }) => {
      const error = new TransportError('lost', `a message to or from node ${from} was lost`, true);
      for (const id of ids) this.#giveUp(id, error);
    });
  }

  async start(): Promise<void> {
    await this.#network.start({
      introduction: this.introduction,
      onFrame: (from, frame) => this.#onFrame(from, frame, false),
      onPeerUp: (peer) => this.#relay.onConnected(peer),
      onPeerDown: (peer) => this.#relay.onDisconnected(peer),
    });
    this.#peerMonitor.start();
  }

  stop(): Promise<void> {
    this.#peerMonitor.stop();
    this.#frames.flush();
    return this.#network.stop();
  }

  /** The failure detector, for the gossip overlay. */
  get monitor(): PeerMonitor {
    return this.#peerMonitor;
  }

  isUp(peer: NodeId): boolean {
    return this.#peerMonitor.isUp(peer);
  }

  /** Returns the node that forwards this node's frames to a peer, or undefined if none does. */
  viaOf(peer: NodeId): NodeId | undefined {
    return this.#relay.viaOf(peer);
  }

  peersUp(): NodeId[] {
    return this.#peerMonitor.peersUp();
  }

  /** Returns the peers that have been able to reach more nodes than this node for some time. */
  betterConnected(): NodeId[] {
    return this.#peerMonitor.betterConnected();
  }

  isAsConnected(peer: NodeId): boolean {
    return this.#peerMonitor.isAsConnected(peer);
  }

  /** Without `urgencyOf`, every reply is prompt. */
  register<Request, Reply>(
    message: PeerMessage<Request, Reply>,
    handler: NoInfer<Handler<Request, Reply>>,
    urgencyOf?: NoInfer<(request: Request, reply: Reply) => Urgency>,
  ): void {
    this.#methods.set(message.name, { message, handler, urgencyOf } as Method);
  }

  onRaft(handler: (from: NodeId, range: RangeId, bytes: Uint8Array) => void): void {
    this.#onRaft = handler;
  }

  /** Calls `watcher` for every outgoing Raft message. Returns a function that unsubscribes it. */
  watchRaft(watcher: RaftWatcher): () => void {
    this.#raftWatchers = [...this.#raftWatchers, watcher];
    return () => {
      this.#raftWatchers = this.#raftWatchers.filter((each) => each !== watcher);
    };
  }

  onPeerChange(watcher: (peer: NodeId, isUp: boolean) => void): void {
    this.#peerWatchers.push(watcher);
  }

  /** Sets the acceptor generation that every later frame announces before its messages (CLOCK-3). */
  setGeneration(generation: number): void {
    this.#frames.setGeneration(generation);
  }

  /* ---------- sending ---------- */

  /** The bytes are valid only during this call. */
  sendRaft(to: NodeId, range: RangeId, bytes: Uint8Array): void {
    this.#peerMonitor.expect(to);
    const frame = this.#frames.begin(to, KIND_RAFT);
    frame.out.varint(range);
    frame.out.bytes(bytes);
    this.#frames.end(frame);
    for (let i = 0; i < this.#raftWatchers.length; i++) {
      const watch = this.#raftWatchers[i] as RaftWatcher;
      watch(to, range, bytes);
    }
  }

  #ping(to: NodeId, { isHeard, reach }: Ping): void {
    const frame = this.#frames.begin(to, KIND_PING);
    frame.out.u8(isHeard ? 1 : 0);
    frame.out.varint(reach);
    this.#frames.end(frame);
  }

  cast<Request>(to: NodeId, message: PeerMessage<Request, unknown>, body: NoInfer<Request>): void {
    if (!this.#isKnownAt(to, message)) return;
    if (message.isUnanswered !== true) this.#peerMonitor.expect(to);
    this.onSent?.({ kind: 'cast', to, name: message.name, id: undefined, body });
    const frame = this.#frames.begin(to, KIND_CAST);
    frame.out.key(message.name);
    writeSized(frame.out, message.request, body);
    this.#frames.end(frame, message.urgency);
  }

  /** Sends a request and resolves to the response. Rejects with a `TransportError`. */
  call<Request, Reply>(
    to: NodeId,
    message: PeerCall<Request, Reply>,
    body: NoInfer<Request>,
    options?: CallOptions,
  ): Promise<Reply> {
    if (!this.#peerMonitor.isUp(to)) {
      return Promise.reject(new TransportError('peer_down', `node ${to} is not connected`, false));
    }
    if (!this.#isKnownAt(to, message)) {
      return Promise.reject(
        new TransportError('unsupported', `node ${to} runs an older version`, false),
      );
    }
    const cancellation = options?.cancellation;
    if (cancellation?.isCancelled === true) {
      return Promise.reject(new TransportError('aborted', 'cancelled', false));
    }
    if (this.#outstanding.size >= OUTSTANDING_MAX) {
      return Promise.reject(
        new TransportError('overloaded', 'too many requests are in flight', false),
      );
    }
    this.#peerMonitor.expect(to);
    const id = ++this.#lastId;
    this.onSent?.({ kind: 'call', to, name: message.name, id, body });
    const frame = this.#frames.begin(to, KIND_CALL);
    frame.out.varint(id);
    frame.out.key(message.name);
    writeSized(frame.out, message.request, body);
    const call = new OutgoingCall(id, to, message.reply, cancellation, this.#giveUp);
    this.#deadlines.add(call, options?.timeoutMs ?? message.timeoutMs);
    cancellation?.onCancel(call);
    this.#outstanding.set(id, call);
    this.#frames.end(frame, options?.urgency ?? message.urgency);
    return call.answer as Promise<Reply>;
  }

  /**
   * Calls any node, including this one. Resolves to undefined if no reply arrives. The node may still have handled the
   * request then.
   */
  async ask<Request, Reply>(
    to: NodeId,
    message: PeerCall<Request, Reply>,
    body: NoInfer<Request>,
    options?: CallOptions,
  ): Promise<Reply | undefined> {
    if (to === this.#ports.self) {
      const handler = must(this.#methods.get(message.name)).handler as Handler<Request, Reply>;
      return handler(body, new IncomingCall(to, options?.cancellation));
    }
    try {
      return await this.call(to, message, body, options);
    } catch (error) {
      if (error instanceof TransportError) return undefined;
      throw error;
    }
  }

  /** Asks the nodes concurrently, as `ask` does. The replies are in the order of `nodes`. */
  askAll<Request, Reply>(
    nodes: readonly NodeId[],
    message: PeerCall<Request, Reply>,
    body: NoInfer<Request>,
  ): Promise<(Reply | undefined)[]> {
    return Promise.all(nodes.map((node) => this.ask(node, message, body)));
  }

  #isKnownAt(peer: NodeId, { since }: PeerMessage<unknown, unknown>): boolean {
    return since === undefined || since <= this.#ports.versionOf(peer);
  }

  #checkSlowCalls(): void {
    if (this.#outstanding.size === 0) return;
    const due = new Map<NodeId, number[]>();
    for (const [id, call] of this.#outstanding) {
      if (++call.waitedTicks % CHECK_TICKS !== 0) continue;
      const ids = due.get(call.to);
      if (ids === undefined) due.set(call.to, [id]);
      else ids.push(id);
    }
    for (const [to, ids] of due) this.cast(to, MESSAGES.checkCalls, ids);
  }

  readonly #giveUp = (id: number, error: TransportError): void => {
    const call = this.#take(id);
    if (call === undefined) return;
    const frame = this.#frames.begin(call.to, KIND_CANCEL);
    frame.out.varint(id);
    this.#frames.end(frame);
    call.reject(error);
  };

  #take(id: number): OutgoingCall | undefined {
    const call = this.#outstanding.get(id);
    if (call !== undefined) this.#forget(call);
    return call;
  }

  #forget(call: OutgoingCall): void {
    this.#outstanding.delete(call.id);
    this.#deadlines.remove(call);
    call.cancellation?.offCancel(call);
  }

  /** Sends all buffered frames now, whatever their urgency. */
  flush(): void {
    this.#frames.flush();
  }

  /* ---------- receiving ---------- */

  #onPeer(peer: NodeId, isUp: boolean): void {
    if (!isUp) {
      this.#env.log.info({ peer }, 'transport: lost contact with a peer');
      this.#relay.onDown(peer);
      for (const [id, call] of [...this.#outstanding]) {
        if (call.to !== peer) continue;
        this.#take(id)?.reject(
          new TransportError('peer_down', `lost contact with node ${peer}`, true),
        );
      }
      for (const call of [...this.#incoming.of(peer).values()]) call.cancel();
    }
    for (const watch of this.#peerWatchers) watch(peer, isUp);
  }

  #onFrame(from: NodeId, frame: Uint8Array, isRelayed: boolean): void {
    try {
      const reader = new ByteReader(frame);
      const hlc = reader.f64() as Timestamp;
      if (hlc === ENVELOPE_MARK && !isRelayed) {
        this.#relay.onEnvelope(from, reader);
        return;
      }
      this.#env.counters.netFramesReceived++;
      this.#env.counters.netBytesReceived += frame.length;
      const wallMs = reader.f64();
      const epoch = reader.f64();
      const seq = reader.f64();
      const isStamp = Number.isSafeInteger(hlc) && hlc >= 0 && Number.isFinite(wallMs);
      if (!isStamp || !Number.isSafeInteger(epoch) || !Number.isSafeInteger(seq) || seq < 1) {
        throw new ByteDecodeError('invalid frame header');
      }
      const window = this.#windows.get(from) ?? this.#addWindow(from);
      const isNew = window.takeNew(epoch, seq);
      this.#peerMonitor.onHeard(from, window.isOvertaken(seq));
      this.senders.note(from, epoch, hlc);
      this.#ports.onStamp(from, hlc, wallMs);
      while (reader.offset < reader.end) this.#onMessage(from, reader, isNew);
    } catch (error) {
      if (!(error instanceof ByteDecodeError)) throw error;
      this.#env.log.warn(
        { from, error: error.message },
        'transport: received a frame that cannot be decoded',
      );
    }
  }

  #addWindow(peer: NodeId): FrameWindow {
    const window = new FrameWindow();
    this.#windows.set(peer, window);
    return window;
  }

  #onMessage(from: NodeId, reader: ByteReader, isNew: boolean): void {
    const kind = reader.u8();
    if (kind === KIND_REVOCATION_MARK) {
      const mark = readTs(reader);
      this.#ports.onRevocationMark?.(mark);
      return;
    }
    this.#env.counters.netMessagesReceived++;
    switch (kind) {
      case KIND_GENERATION: {
        const generation = reader.varint();
        this.#ports.onGeneration?.(generation);
        return;
      }
      case KIND_PING:
        this.#peerMonitor.onPing(from, { isHeard: reader.u8() === 1, reach: reader.varint() });
        return;
      case KIND_RAFT: {
        const range = reader.varint();
        if (range === 0) throw new ByteDecodeError('range id out of range');
        this.#onRaft?.(from, range as RangeId, reader.bytes());
        return;
      }
      case KIND_CALL: {
        const id = reader.varint();
        const name = reader.key();
        const method = this.#methods.get(name);
        const body = reader.sized();
        if (!isNew) return;
        if (method === undefined) this.#fail(from, id, `unknown method ${name}`);
        else this.#serve(from, id, method, method.message.request.read(body));
        return;
      }
      case KIND_ANSWER: {
        const id = reader.varint();
        const body = reader.sized();
        const call = this.#outstanding.get(id);
        if (call === undefined) return;
        // If decoding fails, the call must stay outstanding, so that it ends like one whose reply was lost.
        const reply = call.codec.read(body);
        this.#forget(call);
        call.resolve(reply);
        return;
      }
      case KIND_FAILURE: {
        const id = reader.varint();
        this.#take(id)?.reject(new TransportError('remote', reader.text(), true));
        return;
      }
      case KIND_CAST: {
        const method = this.#methods.get(reader.key());
        const body = reader.sized();
        if (method === undefined || !isNew) return;
        void method.handler(method.message.request.read(body), new IncomingCall(from));
        return;
      }
      case KIND_CANCEL: {
        const id = reader.varint();
        this.#incoming.of(from).get(id)?.cancel();
        return;
      }
      default:
        throw new ByteDecodeError(`unknown message kind ${kind}`);
    }
  }

  #serve(from: NodeId, id: number, method: Method, request: unknown): void {
    const call = new IncomingCall(from);
    let answer: MaybePromise<unknown>;
    try {
      answer = method.handler(request, call);
    } catch (error) {
      this.#fail(from, id, error);
      return;
    }
    if (!isPromise(answer)) {
      this.#answer(from, id, method, request, answer);
      return;
    }
    const calls = this.#incoming.of(from);
    calls.set(id, call);
    answer.then(
      (reply) => {
        calls.delete(id);
        this.#answer(from, id, method, request, reply);
      },
      (error: unknown) => {
        calls.delete(id);
        this.#fail(from, id, error);
      },
    );
  }

  #answer(
    to: NodeId,
    id: number,
    { message, urgencyOf }: Method,
    request: unknown,
    body: unknown,
  ): void {
    this.onSent?.({ kind: 'reply', to, name: message.name, id, body });
    const frame = this.#frames.begin(to, KIND_ANSWER);
    frame.out.varint(id);
    writeSized(frame.out, message.reply, body);
    this.#frames.end(frame, urgencyOf?.(request, body));
  }

  #fail(to: NodeId, id: number, error: unknown): void {
    this.onHandlerError?.(error);
    const message = String(error);
    this.#env.log.error({ to, message }, 'transport: a handler failed');
    const frame = this.#frames.begin(to, KIND_FAILURE);
    frame.out.varint(id);
    frame.out.text(message);
    this.#frames.end(frame);
  }
}
