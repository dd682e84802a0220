/**
 * One node: the SQL server and the backup service on top of a `KvNode`, and their life cycle.
 *
 * At startup, the node opens the MVCC store, recovers the Raft log, resumes the clock from its durable ceiling,
 * connects to its peers, and starts its ranges. It accepts SQL clients once the catalog is available and the other
 * ranges have leaders. Until then clients get 57P03. From then on the node `hasStarted`, and it `isReady` whenever it
 * can serve. A node that is not ready still accepts clients, so that an operator can connect to it.
 *
 * At shutdown, it stops clients, then ranges, takes a checkpoint, and closes the log. Any failure that puts a guarantee
 * in doubt terminates the node.
 */
import type { SessionFactory, SqlAddress } from '../../../sql/session/session-api.ts';
import { nodeId, rangeId } from '../../../base/ids.ts';
import { KEY_MAX, KEY_MIN } from '../../../base/span.ts';
import type { StreamSocket } from '../../../base/env/sockets.ts';
import type { NodeStatus } from '../admin/status.ts';
import { BackupService } from '../backup/backup-service.ts';
import { JobMemory } from '../backup/job-memory.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { ClientNames, RecentError } from '../pgwire/client-statistics.ts';
import type { AccessRules } from '../pgwire/login/access-rules.ts';
import type { LoginHost } from '../pgwire/login/client-login.ts';
import type { PortSharing } from '../pgwire/server.ts';
import { SqlServer } from '../pgwire/server.ts';
import type { RangeDescriptor } from '../../../cluster/protocol/range-descriptor.ts';
import { firstReplicas } from '../../../cluster/protocol/range-descriptor.ts';
import type { NodeConfig } from './config.ts';
import { advertisedAddressOf, listenAddressesOf } from './listen-addresses.ts';
import type { DurableState } from './durable-state.ts';
import { openDurableState } from './durable-state.ts';
import { untilReplayed } from './log-replay.ts';
import type { NodePorts } from './node-ports.ts';
import { statusOf } from './node-status.ts';
import type { OutageDetector } from './outage-detector.ts';
import { limitsOf, withDefaults } from './session-defaults.ts';
import { KvNode } from './kv-node.ts';

const MONITOR_MS = 500;
/** A timer that is this late is a stall. Followers start an election after twice this time. */
const STALL_MS = 500;
const READY_RETRY_MS = 50;
/** How long startup waits for all ranges to have a leader, once the catalog is available. */
const LEADER_WAIT_MAX_MS = 5000;
const STARTING = 'it is waiting for its ranges to elect leaders and to replay their logs';

export class QuorateNode extends KvNode {
  /** Undefined if the node has no ports for backups. */
  readonly backups: BackupService | undefined;
  readonly #sessions: SessionFactory;
  readonly #sql: SqlServer;
  readonly #outages: OutageDetector;
  #hasStarted = false;
  #isDraining = false;
  #isStopping = false;

  /**
   * Loads the node's durable state without opening any connection. Rejects with a typed error, for example if the data
   * is corrupt or the directory is locked.
   */
  static async open(config: NodeConfig, ports: NodePorts): Promise<QuorateNode> {
    const made: { node?: QuorateNode } = {};
    const durable = await openDurableState(config, ports, () =>
      made.node?.store.checkpoints.schedule(),
    );
    const node = new QuorateNode(config, ports, durable);
    made.node = node;
    const bootstrap = config.roster === undefined ? bootstrapRange(config) : undefined;
    await node.store.open(bootstrap, ports.aloneSinceMs);
    return node;
  }

  private constructor(config: NodeConfig, ports: NodePorts, durable: DurableState) {
    super(config, ports, durable);
    const { env } = ports;
    const backupHost = { kv: this.kv, env, clusterId: config.clusterId, scratch: ports.scratch };
    this.backups =
      ports.backup &&
      new BackupService({
        ...backupHost,
        startedMs: env.clock.monotonicMs(),
        ports: ports.backup,
        memory: new JobMemory(ports.sqlBudget),
      });
    this.#outages = this.makeOutageDetector();
    this.#sessions = ports.makeSessions(this.kv, () => this.acceptsClients, this.backups);
    this.#sql = new SqlServer(env, withDefaults(this.#sessions, limitsOf(config.settings)), {
      listen: listenAddressesOf(config),
      connectionsMax: config.settings.connectionsMax,
      rules: ports.rules,
      osUser: ports.osUser,
      nodeId: config.nodeId,
      peers: { questions: this.kv.peers, ids: () => this.membership.peers },
    });
  }

  /**
   * Connects to the peers and starts the ranges. Resolves once the SQL port is listening, which may be before the node
   * `hasStarted`.
   */
  async start(): Promise<void> {
    await this.startRanges();
    await this.#sql.listen(this.ports.sockets);
    void this.#untilStarted();
    this.#monitor();
  }

  #monitor(): void {
    if (this.#isStopping) return;
    this.poll();
    if (this.#hasStarted) this.#outages.check();
    const { clock, scheduler } = this.env;
    const dueMs = clock.monotonicMs() + MONITOR_MS;
    scheduler.after(MONITOR_MS, () => {
      this.#noteDelay(clock.monotonicMs() - dueMs);
      this.#monitor();
    });
  }

  #noteDelay(lateMs: number): void {
    if (lateMs < STALL_MS || !this.#hasStarted) return;
    this.env.counters.loopStallMs += lateMs;
    this.env.log.warn(
      { lateMs: Math.round(lateMs) },
      'node: the event loop stalled; the CPU is overloaded, or the process was paused or swapped out',
    );
  }

  /**
   * Ends the startup once the node is a voting member, has read the clock marks from their leader, and has replayed
   * its log.
   */
  async #untilStarted(): Promise<void> {
    while (!this.#isStopping && !this.ownMembership.isVotingMember) {
      await this.env.scheduler.sleep(READY_RETRY_MS);
    }
    while (!this.#isStopping && !this.#hasStarted) {
      const txn = this.kv.begin({ txnMaxBytes: 1, signal: new AbortController().signal });
      try {
        await this.clocks.load(txn);
        await this.#waitForLeaders();
        await untilReplayed(this.env, () => (this.#isStopping ? [] : this.store.groups()));
        this.#hasStarted = true;
        this.backups?.start();
        this.space.follower.start();
        this.env.log.info({}, 'node: ready');
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        await this.env.scheduler.sleep(READY_RETRY_MS);
      } finally {
        txn.rollback();
      }
    }
  }

  /**
   * Waits until every range has a leader. The wait is limited so that one leaderless range does not keep clients from
   * using the others.
   */
  async #waitForLeaders(): Promise<void> {
    const { clock, scheduler, log } = this.env;
    const deadlineMs = clock.monotonicMs() + LEADER_WAIT_MAX_MS;
    while (!this.#isStopping && !this.store.allRangesHaveLeader()) {
      if (clock.monotonicMs() > deadlineMs) {
        log.warn({}, 'node: timed out waiting for every range to have a leader');
        return;
      }
      await scheduler.sleep(READY_RETRY_MS);
    }
  }

  /** Replaces the authentication rules for future SQL logins. */
  useRules(rules: AccessRules): void {
    this.#sql.useRules(rules);
  }

  /** The login state, shared with clients that authenticate over HTTP. */
  get login(): LoginHost {
    return this.#sql.login;
  }

  recentErrors(): readonly RecentError[] {
    return this.#sql.statistics.recentErrors();
  }

  countFailedLogin(sqlState: string, names: ClientNames): void {
    this.#sql.statistics.countError(sqlState, names, true);
  }

  /** Accepts a SQL connection that did not arrive through the SQL port. */
  accept(socket: StreamSocket): void {
    this.#sql.accept(socket);
  }

  sharePort(sharing: PortSharing): void {
    this.#sql.sharing = sharing;
  }

  get socketCount(): number {
    return this.#sql.socketCount;
  }

  /** True from the end of the startup on, even during an outage or a drain. */
  get hasStarted(): boolean {
    return this.#hasStarted;
  }

  /** True if clients may log in. Their statements may still fail, unless the node `isReady`. */
  get acceptsClients(): boolean {
    return this.#hasStarted && !this.isClosed;
  }

  /** True if the node can serve a new client now. */
  get isReady(): boolean {
    return this.whyNotReady === undefined;
  }

  /** A sentence for the operator, or undefined if the node is ready. It is public, so it must name no user data. */
  get whyNotReady(): string | undefined {
    if (this.acceptsClients && this.ownMembership.isVotingMember) return this.#outages.outage;
    if (this.#isStopping) return 'this node is stopping';
    return this.waitsFor ?? `this node is starting: ${this.#outages.outage ?? STARTING}`;
  }

  /** True once the node is draining or stopping, and so accepts no more clients. */
  get isClosed(): boolean {
    return this.#isDraining || this.#isStopping;
  }

  /**
   * A human-readable explanation of what the node is waiting for, such as a rebuild or the end of a drain. Undefined in
   * normal operation.
   */
  get waitsFor(): string | undefined {
    if (!this.#isDraining) return this.ownMembership.waitsFor;
    return `this node is draining, and stops when its clients have finished their transactions; open connections: ${this.#sql.connectionCount}`;
  }

  get waitReason(): string | undefined {
    return this.ownMembership.waitReason;
  }

  /**
   * Stops accepting clients, and waits up to `maxMs` for the connected ones to finish their current transactions. Call
   * it before `stop` if clients can fail over to other nodes.
   */
  async drain(maxMs: number): Promise<void> {
    this.#isDraining = true;
    this.backups?.drain();
    void this.#sessions.drain?.();
    await this.#sql.drain(maxMs);
  }

  /** Shuts down in order: disconnects clients, stops the ranges, takes a final checkpoint, and closes the files. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.stopRanges(async () => {
      const backupsStopped = this.backups?.stop();
      await this.#sql.close();
      await backupsStopped;
      await this.#sessions.stop?.();
    });
  }

  get sqlAddress(): SqlAddress | undefined {
    const own = this.membership.current.nodes.find(({ id }) => id === this.config.nodeId);
    const address = advertisedAddressOf(this.config, own?.host ?? this.config.host);
    // For port 0, the operating system has chosen one.
    const port = address?.port || this.#sql.port;
    return address === undefined || port === 0 ? undefined : { host: address.host, port };
  }

  status(): NodeStatus {
    const { networkStatus, usage } = this.ports;
    return statusOf({
      config: { ...this.config, members: this.membership.current.nodes },
      clusterVersion: this.version.current,
      hasStarted: this.#hasStarted,
      whyNotReady: this.whyNotReady,
      storedFormat: this.upgrade.storedFormat,
      waitsFor: this.waitsFor,
      sqlPort: this.#sql.port,
      clientCount: this.#sql.connectionCount,
      clients: this.#sql.statistics,
      usage: usage(),
      network: networkStatus?.() ?? { warnings: [], certificatesExpireMs: undefined },
      env: this.env,
      clock: this.clock,
      diskStallMs: this.diskStalls.stallMs,
      stateStallMs: this.diskStalls.stateStallMs,
      diskRoomBytes: this.disks.roomBytes,
      clockGapMs: this.clocks.history().gapMs,
      store: this.store,
      transport: this.transport,
      explained: this.placement.explain(),
      backups: this.backups?.monitor.jobs(),
      subscriptions: this.#sessions.subscriptionStatus?.(),
      transactions: this.#sessions.openTransactions?.(),
      protections: this.space.monitor.status(),
      echo: this.echo,
      membership: this.ownMembership,
      log: this.raftLog,
      mvcc: this.mvcc,
    });
  }
}

/**
 * Returns the descriptor of a new cluster's first range, which covers all keys and is replicated on all founding
 * members.
 */
function bootstrapRange(config: NodeConfig): RangeDescriptor {
  return {
    rangeId: rangeId(1),
    generation: 0,
    start: KEY_MIN,
    end: KEY_MAX,
    ...firstReplicas(config.members.map((member) => nodeId(member.id))),
  };
}
