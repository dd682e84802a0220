/**
 * Listens for SQL clients, creates a `Connection` for each socket, keeps the registry of cancel keys, and enforces the
 * connection limit.
 *
 * Clients that have not logged in do not count against that limit, but have a login timeout. If too many of them are
 * pending, one from the address with the most pending connections is dropped.
 */
import { firstOfLargestGroup } from '../../../base/collections/first-of-largest-group.ts';
import type { IpRange } from '../../../base/ip-address.ts';
import { parseRange } from '../../../base/ip-address.ts';
import type { Env } from '../../../base/env/env.ts';
import type { ListenAddress, Listener, Sockets, StreamSocket } from '../../../base/env/sockets.ts';
import { SqlError } from '../../../sql/errors/sql-error.ts';
import type { SessionFactory } from '../../../sql/session/session-api.ts';
import type { ClusterPeers } from './cancel-forwarder.ts';
import { CancelForwarder } from './cancel-forwarder.ts';
import { ClientStatistics } from './client-statistics.ts';
import { Connection } from './connection.ts';
import type { AccessRules } from './login/access-rules.ts';
import type { LoginHost } from './login/client-login.ts';
import { BUILT_IN_RULES } from './login/built-in-rules.ts';
import { LoginThrottle } from './login/login-throttle.ts';
import { nodeOfProcess, processIdOf } from '../../../base/process-ids.ts';
import { RequestQueue } from './request-queue.ts';
import { UploadQueue } from './memory/upload-queue.ts';

export interface SqlServerOptions {
  /** Must contain at least one address. */
  readonly listen: readonly ListenAddress[];
  readonly connectionsMax: number;
  /** Defaults to the built-in rules. */
  readonly rules?: AccessRules | undefined;
  /** The operating system user who runs the node. The built-in rules admit that name. */
  readonly osUser?: string | undefined;
  /** Makes process ids unique across the cluster. May be omitted if there are no other nodes. */
  readonly nodeId?: number;
  readonly peers?: ClusterPeers;
}

/** What a server needs if its node shares a port with the other nodes of its host. */
export interface PortSharing {
  onConnectionsChanged(): void;
  forwardCancel(processId: number, secret: Uint8Array): Promise<void>;
}

/** Connection slots reserved for superusers, so that an administrator can connect when all others are taken. */
export const RESERVED_CONNECTIONS = 3;
const DRAIN_POLL_MS = 10;
const SECRET_BYTES = 4;
/** Login timeout. It is longer than a login may have to wait for the roles to become readable. */
const LOGIN_MAX_MS = 20_000;

interface Registered {
  readonly connection: Connection;
  readonly secret: Uint8Array;
  readonly address: string | undefined;
  /** True once the client has authenticated and occupies a connection slot. */
  isAdmitted: boolean;
}

export class SqlServer {
  readonly #env: Env;
  readonly #sessions: SessionFactory;
  readonly #options: SqlServerOptions;
  /** Connections by process id, which a cancel request uses to name its target. */
  readonly #connections = new Map<number, Registered>();
  /** Connections whose output will be flushed at the end of the event-loop iteration. */
  #answering: Connection[] | undefined;
  #nextSerial = 0;
  #admittedCount = 0;
  #rules: AccessRules;
  /** The login state, shared with clients that authenticate over HTTP. */
  readonly login: LoginHost;
  readonly statistics: ClientStatistics;
  readonly #requests: RequestQueue;
  readonly #uploads: UploadQueue;
  readonly #cancels: CancelForwarder | undefined;
  readonly #listeners: Listener[] = [];
  #isClosing = false;
  #sockets: Sockets | undefined;
  sharing: PortSharing | undefined;

  constructor(env: Env, sessions: SessionFactory, options: SqlServerOptions) {
    this.#env = env;
    this.#sessions = sessions;
    this.#options = options;
    this.#rules = options.rules ?? BUILT_IN_RULES;
    this.statistics = new ClientStatistics(env);
    this.#requests = new RequestQueue(env);
    this.#uploads = new UploadQueue(env);
    this.#cancels =
      options.peers && new CancelForwarder(options.peers, (id, key) => this.#cancel(id, key));
    this.login = {
      env,
      sessions,
      osUser: options.osUser,
      wrongTries: new LoginThrottle(env.clock),
      mistakes: new LoginThrottle(env.clock),
      rules: () => this.#rules,
      ownNetworks: () => this.#ownNetworks(),
      onCancelRequest: (id, key) => this.#cancel(id, key),
      forwardCancel: (id, key) =>
        nodeOfProcess(id) === (options.nodeId ?? 0) ? undefined : this.#forwardCancel(id, key),
    };
  }

  /** Replaces the authentication rules for future logins. */
  useRules(rules: AccessRules): void {
    this.#rules = rules;
  }

  /** The first TCP port that the server listens on, or 0 if there is none. */
  get port(): number {
    return this.#listeners.find(({ port }) => port > 0)?.port ?? 0;
  }

  /** Number of clients that have logged in. */
  get connectionCount(): number {
    return this.#admittedCount;
  }

  /** Number of open connections, including those that have not logged in. */
  get socketCount(): number {
    return this.#connections.size;
  }

  async listen(sockets: Sockets): Promise<void> {
    this.#sockets = sockets;
    for (const address of this.#options.listen) {
      this.#listeners.push(await sockets.listen(address, (socket) => this.#onSocket(socket)));
    }
  }

  /**
   * Stops accepting clients, and terminates each connection with 57P01 once it is between two transactions, so that
   * none is interrupted. Resolves when no connection is left or after `maxMs`.
   */
  async drain(maxMs: number): Promise<void> {
    const { clock, scheduler } = this.#env;
    const deadlineMs = clock.monotonicMs() + maxMs;
    await this.#stopListening();
    for (const { connection, isAdmitted } of [...this.#connections.values()]) {
      if (isAdmitted) connection.terminateWhenIdle(shuttingDown());
      else connection.terminate(shuttingDown());
    }
    while (this.#connections.size > 0 && clock.monotonicMs() < deadlineMs) {
      await scheduler.sleep(DRAIN_POLL_MS);
    }
  }

  /** Stops accepting clients, and immediately terminates all connections with 57P01. */
  async close(): Promise<void> {
    await this.#stopListening();
    for (const { connection } of [...this.#connections.values()]) {
      connection.terminate(shuttingDown());
    }
  }

  async #stopListening(): Promise<void> {
    if (this.#isClosing) return;
    this.#isClosing = true;
    for (const listener of this.#listeners) await listener.close();
  }

  readonly #flushLater = (connection: Connection): void => {
    if (this.#answering !== undefined) this.#answering.push(connection);
    else {
      this.#answering = [connection];
      this.#env.scheduler.deferLast(this.#flush);
    }
  };

  readonly #flush = (): void => {
    const answering = this.#answering ?? [];
    this.#answering = undefined;
    for (let i = 0; i < answering.length; i++) {
      const connection = answering[i] as Connection;
      connection.flush();
    }
  };

  /** Accepts a connection that did not arrive through a listener. The client logs in like any other. */
  accept(socket: StreamSocket): void {
    if (this.#isClosing) socket.destroy();
    else this.#onSocket(socket);
  }

  #onSocket(socket: StreamSocket): void {
    const processId = this.#nextProcessId();
    const secret = this.#env.random.bytes(SECRET_BYTES);
    const login = this.#env.scheduler.after(LOGIN_MAX_MS, () => {
      connection.terminate(new SqlError('57014', 'canceling authentication due to timeout'));
    });
    const { address } = socket;
    const connection = new Connection(socket, {
      login: this.login,
      sessions: this.#sessions,
      log: this.#env.log,
      counters: this.#env.counters,
      statistics: this.statistics,
      requests: this.#requests,
      uploads: this.#uploads,
      processId,
      secret,
      flushLater: this.#flushLater,
      onAdmitted: (isSuperuser) => this.#admit(processId, isSuperuser),
      onOpened: () => login.cancel(),
      onClosed: () => {
        login.cancel();
        if (this.#connections.get(processId)?.isAdmitted === true) this.#admittedCount--;
        this.#connections.delete(processId);
        this.sharing?.onConnectionsChanged();
      },
    });
    this.#connections.set(processId, { connection, secret, address, isAdmitted: false });
    this.sharing?.onConnectionsChanged();
    const waitingCount = this.#connections.size - this.#admittedCount;
    if (waitingCount > this.#options.connectionsMax) this.#dropPendingLogin();
  }

  #admit(processId: number, isSuperuser: boolean): boolean {
    const registered = this.#connections.get(processId);
    if (registered === undefined) return false;
    const { connectionsMax } = this.#options;
    if (this.#admittedCount >= connectionsMax) {
      throw new SqlError('53300', 'sorry, too many clients already');
    }
    if (!isSuperuser && this.#admittedCount >= connectionsMax - RESERVED_CONNECTIONS) {
      const what =
        'remaining connection slots are reserved for non-replication superuser connections';
      throw new SqlError('53300', what);
    }
    registered.isAdmitted = true;
    this.#admittedCount++;
    return true;
  }

  /** Drops the oldest pending login of the address that has the most pending logins. */
  #dropPendingLogin(): void {
    const waiting = [...this.#connections.values()].filter(({ isAdmitted }) => !isAdmitted);
    const tooMany = new SqlError('53300', 'too many connections are waiting for authentication');
    firstOfLargestGroup(waiting, ({ address }) => address)?.connection.terminate(tooMany);
  }

  #ownNetworks(): readonly IpRange[] {
    return this.#sockets?.ownNetworks().flatMap((text) => parseRange(text) ?? []) ?? [];
  }

  #nextProcessId(): number {
    const { nodeId = 0 } = this.#options;
    for (;;) {
      const processId = processIdOf(nodeId, this.#nextSerial++);
      if (!this.#connections.has(processId)) return processId;
    }
  }

  /** The supervisor also reaches the nodes of its host that are cut off, or that run an older version. */
  async #forwardCancel(processId: number, secret: Uint8Array): Promise<void> {
    if (secret.length !== SECRET_BYTES) return;
    const isHandled = (await this.#cancels?.forward(processId, secret)) === true;
    if (!isHandled) await this.sharing?.forwardCancel(processId, secret);
  }

  #cancel(processId: number, secret: Uint8Array): void {
    const target = this.#connections.get(processId);
    if (target === undefined || Buffer.compare(target.secret, secret) !== 0) return;
    target.connection.cancel();
  }
}

function shuttingDown(): SqlError {
  return new SqlError('57P01', 'terminating connection due to administrator command');
}
