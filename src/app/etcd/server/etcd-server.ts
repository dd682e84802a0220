/**
 * Listens for etcd's clients, and enforces the limits that all connections share. One timer checks the deadlines of all
 * calls and connections, and runs only while there are any.
 */
import { createHash } from 'node:crypto';
import type { KeyMemory } from '../../../../sql/coord/keys/key-memory.ts';
import { firstOfLargestGroup } from '../../../../base/collections/first-of-largest-group.ts';
import type { Env, Timer } from '../../../../base/env/env.ts';
import type { ServeHttp1 } from '../../../../base/env/http.ts';
import type {
  ListenAddress,
  Listener,
  Sockets,
  StreamSocket,
} from '../../../../base/env/sockets.ts';
import { noteRefusal } from '../../pgwire/login/refusals.ts';
import type { EtcdApi } from '../etcd-api.ts';
import type { FrameSender } from '../http2/frame-sender.ts';
import { ConnectionBuffers } from './connection-buffers.ts';
import type { ConnectionHost } from './etcd-connection.ts';
import { EtcdConnection } from './etcd-connection.ts';
import type { EtcdLoginOptions } from './etcd-login.ts';
import { EtcdLogin } from './etcd-login.ts';
import { Health } from './health.ts';
import type { Services } from './methods.ts';
import { Methods, RAFT_TERM } from './methods.ts';
import { RequestQueue } from '../../pgwire/request-queue.ts';
import { OpenCalls } from './open-calls.ts';

const CONNECTIONS_MAX = 8192;
const ANONYMOUS_CONNECTIONS_MAX = 2048;
/** A connection that has not logged in is drained after this time, and destroyed after twice this time. */
const LOGIN_MAX_MS = 20_000;
/** The estimated memory of a connection, apart from its buffers. */
const CONNECTION_BYTES = 12 * 1024;
const CHECK_MS = 250;
const DRAIN_POLL_MS = 10;

export interface EtcdServerOptions {
  readonly env: Env;
  readonly api: EtcdApi;
  readonly memory: KeyMemory;
  readonly login: EtcdLoginOptions;
  readonly members: Services['members'];
  readonly serveHttp1: ServeHttp1;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly isReady: () => boolean;
  /** False while the node is cut off from the majority. */
  readonly hasLeader: () => boolean;
  readonly isOwnName: (name: string) => boolean;
}

export class EtcdServer {
  readonly #env: Env;
  readonly #host: ConnectionHost;
  readonly #calls: OpenCalls;
  readonly #buffers: ConnectionBuffers;
  readonly #listeners: Listener[] = [];
  readonly #connections = new Set<EtcdConnection>();
  /** Contains every connection that has not logged in, and those that have since the last check. */
  readonly #anonymous = new Set<EtcdConnection>();
  #unflushed: FrameSender[] = [];
  #timer: Timer | undefined;
  #isClosing = false;

  constructor(options: EtcdServerOptions) {
    const { env, api, memory, members, serveHttp1, isReady, hasLeader, isOwnName } = options;
    const login = new EtcdLogin(options.login);
    const clusterId = createHash('sha256').update(options.clusterId).digest().readUIntBE(0, 6);
    let header = { clusterId, memberId: options.nodeId, revision: 0, raftTerm: RAFT_TERM };
    const refusals = { env, wrongTries: options.login.host.mistakes };
    const health = new Health(env.scheduler, () => isReady() && hasLeader());
    this.#env = env;
    this.#calls = new OpenCalls(env.counters);
    this.#buffers = new ConnectionBuffers(env, memory, {
      connections: this.#connections,
      close: (connection) => {
        const reason = 'the client does not read its responses fast enough';
        this.#host.onRefused(connection.client.address, reason);
        connection.destroy();
      },
    });
    this.#host = {
      env,
      memory,
      login,
      methods: new Methods({ api, login, members, health }),
      calls: this.#calls,
      queue: new RequestQueue(env),
      headerAt: (revision) =>
        header.revision === revision ? header : (header = { ...header, revision }),
      serveHttp1,
      isReady,
      hasLeader,
      isOwnName,
      flushLater: (sender) => {
        if (this.#unflushed.push(sender) === 1) env.scheduler.deferLast(() => this.flush());
      },
      onQueued: (bytes) => this.#buffers.add(bytes),
      onRefused: (address, reason) =>
        noteRefusal(refusals, { address, user: undefined, reason, by: 'etcd' }),
      onClosed: (connection) => {
        if (this.#connections.delete(connection)) memory.connections.giveBack(CONNECTION_BYTES);
        this.#anonymous.delete(connection);
        env.counters.etcdConnectionsNow = this.#connections.size;
      },
    };
  }

  get port(): number {
    return this.#listeners[0]?.port ?? 0;
  }

  /** The addresses must be TCP addresses. */
  async listen(sockets: Sockets, addresses: readonly ListenAddress[]): Promise<void> {
    for (const address of addresses) {
      this.#listeners.push(await sockets.listen(address, (socket) => this.accept(socket)));
    }
  }

  accept(socket: StreamSocket): void {
    const pool = this.#host.memory.connections;
    const countMax = Math.min(CONNECTIONS_MAX, Math.floor(pool.bytesMax / CONNECTION_BYTES));
    const isFull = this.#connections.size >= countMax;
    if (isFull || this.#anonymous.size >= ANONYMOUS_CONNECTIONS_MAX) this.#dropAnonymous(isFull);
    const connection = new EtcdConnection(socket, socket.address ?? '', this.#host);
    if (
      this.#isClosing ||
      this.#connections.size >= countMax ||
      !pool.take(CONNECTION_BYTES, true)
    ) {
      if (!this.#isClosing) this.#host.onRefused(connection.client.address, 'too many connections');
      connection.destroy();
      return;
    }
    this.#connections.add(connection);
    this.#anonymous.add(connection);
    this.#env.counters.etcdConnectionsNow = this.#connections.size;
    this.#timer ??= this.#env.scheduler.after(CHECK_MS, () => this.#check());
  }

  /** Writes now the output that was postponed to the end of the event-loop iteration. */
  flush(): void {
    if (this.#unflushed.length === 0) return;
    const senders = this.#unflushed;
    this.#unflushed = [];
    for (const sender of senders) sender.flush();
  }

  /**
   * Tells the clients to use another node, and ends their streams and lock waits. Resolves when the other calls have
   * finished, or after `maxMs`.
   */
  async drain(maxMs: number): Promise<void> {
    const { clock, scheduler } = this.#env;
    const deadlineMs = clock.monotonicMs() + maxMs;
    this.#isClosing = true;
    // GOAWAY comes first, so that a client does not reopen its streams on this connection.
    for (const connection of [...this.#connections]) connection.drain();
    this.#calls.drain();
    for (const listener of this.#listeners.splice(0)) await listener.close();
    while (this.#calls.count > 0 && clock.monotonicMs() < deadlineMs) {
      await scheduler.sleep(DRAIN_POLL_MS);
    }
  }

  async close(): Promise<void> {
    await this.drain(0);
    this.#calls.endAll();
    this.flush();
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #check(): void {
    const { clock, scheduler } = this.#env;
    const nowMs = clock.monotonicMs();
    this.#calls.check(nowMs);
    this.#forgetAdmitted();
    for (const connection of this.#anonymous) {
      const ageMs = nowMs - connection.openedMs;
      if (ageMs > 2 * LOGIN_MAX_MS) connection.destroy();
      else if (ageMs > LOGIN_MAX_MS) connection.drain();
    }
    for (const connection of this.#connections) connection.resetFloodCount();
    this.#buffers.check(nowMs);
    this.#timer =
      this.#connections.size === 0 ? undefined : scheduler.after(CHECK_MS, () => this.#check());
  }

  #forgetAdmitted(): void {
    for (const each of this.#anonymous) if (each.client.isAdmitted) this.#anonymous.delete(each);
  }

  #dropAnonymous(isFull: boolean): void {
    this.#forgetAdmitted();
    if (!isFull && this.#anonymous.size < ANONYMOUS_CONNECTIONS_MAX) return;
    firstOfLargestGroup(this.#anonymous, ({ client }) => client.address)?.destroy();
  }
}
