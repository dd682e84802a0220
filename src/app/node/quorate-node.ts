/**
 * The composition root, which assembles one node from its ports and configuration. All components get their
 * dependencies from here, and none uses a real clock, socket or file directly. Tests can therefore run whole clusters
 * in one process.
 *
 * At startup, the node opens the MVCC store, recovers the Raft log, resumes the clock from its durable ceiling,
 * connects to its peers, and starts its ranges. It accepts SQL clients once the system range is available and the other
 * ranges have leaders. Until then clients get 57P03.
 *
 * At shutdown, it stops clients, then ranges, takes a checkpoint, and closes the log. Any failure that puts a guarantee
 * in doubt terminates the node.
 */
import type { SessionFactory } from '../../../sql/session/session-api.ts';
import type { NodeId, RangeId } from '../../../base/ids.ts';
import { nodeId, rangeId } from '../../../base/ids.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { KEY_MAX, KEY_MIN } from '../../../base/span.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import type { Env } from '../../../base/env/env.ts';
import type { StreamSocket } from '../../../base/env/sockets.ts';
import type { NodeStatus } from '../admin/status.ts';
import { BackupService } from '../backup/backup-service.ts';
import { JobMemory } from '../backup/job-memory.ts';
import type { NodeInfo } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { SYSTEM_SPAN } from '../../../base/kv/keyspace.ts';
import type { RecentError } from '../pgwire/client-statistics.ts';
import type { AccessRules } from '../pgwire/login/access-rules.ts';
import type { LoginHost } from '../pgwire/login/client-login.ts';
import { SqlServer } from '../pgwire/server.ts';
import { isQuorum } from '../../../cluster/clock/acceptors.ts';
import { ClockCeiling } from '../../../cluster/clock/clock-ceiling.ts';
import { ClockGuard } from '../../../cluster/clock/clock-guard.ts';
import { Hlc } from '../../../cluster/clock/hlc.ts';
import type { RoundAnswer, RoundRequest } from '../../../cluster/protocol/bodies/clock-rounds.ts';
import { QuorumClock } from '../../../cluster/clock/quorum-clock.ts';
import { SuspendDetector } from '../../../cluster/clock/suspend-detector.ts';
import type { RangeDescriptor } from '../../../cluster/protocol/range-descriptor.ts';
import { firstReplicas } from '../../../cluster/protocol/range-descriptor.ts';
import { waitsForLocks } from '../../../cluster/protocol/request-traits.ts';
import type { GroupLog } from '../../../cluster/store/raft-group.ts';
import { SnapshotTransfer } from '../../../cluster/store/snapshot-transfer.ts';
import { VersionAges } from '../../../cluster/replica/age-marks.ts';
import { Store } from '../../../cluster/store/store.ts';
import type { ClusterKvClient } from '../../../cluster/gateway/cluster-kv-client.ts';
import { OpenSnapshots } from '../../../cluster/gateway/reads/open-snapshots.ts';
import { SnapshotFloor } from '../../../cluster/gateway/reads/snapshot-floor.ts';
import { ClosedTimestamps } from '../../../cluster/store/closed-timestamps.ts';
import { RangeChanges } from '../../../cluster/membership/range-changes.ts';
import { RangeLocator } from '../../../cluster/membership/range-locator.ts';
import { MembershipAdmin } from '../../../cluster/membership/membership-admin.ts';
import { MembershipManager } from '../../../cluster/membership/membership-manager.ts';
import type {
  NodeAddress,
  MembershipRecord,
} from '../../../cluster/membership/membership-record.ts';
import {
  MEMBERSHIP_KEY,
  bootstrapMembership,
  isBootstrapVersion,
  isRemoved,
  nodeIn,
} from '../../../cluster/membership/membership-record.ts';
import { ReplicaGc } from '../../../cluster/membership/replica-gc.ts';
import { MembershipMaintenance } from '../../../cluster/membership/maintenance.ts';
import { takesReplicas } from '../../../cluster/placement/disk-space.ts';
import { Placement } from '../../../cluster/placement/placement.ts';
import { ClusterSpace } from '../../../cluster/space/cluster-space.ts';
import { DiskMonitor } from '../../../cluster/space/disk-monitor.ts';
import { Distances } from '../../../cluster/transport/distances.ts';
import { PeerEcho } from '../../../cluster/transport/peer-echo.ts';
import { MajorityMonitor } from '../../../cluster/transport/majority-monitor.ts';
import { Transport } from '../../../cluster/transport/transport.ts';
import type { MvccStore } from '../../../storage/mvcc/mvcc-store.ts';
import type { RaftLogStore } from '../../../storage/raftlog/raft-log-store.ts';
import type { NodeConfig } from './config.ts';
import { listenAddressesOf } from './listen-addresses.ts';
import type { DurableState } from './durable-state.ts';
import { openDurableState } from './durable-state.ts';
import { LeaderFitnessMonitor } from './leader-fitness-monitor.ts';
import type { Gateway } from './gateway.ts';
import { makeGateway } from './gateway.ts';
import { untilReplayed } from './log-replay.ts';
import { Membership } from './membership.ts';
import type { Admission, NodePorts } from './node-ports.ts';
import { statusOf } from './node-status.ts';
import { leaseMsOf, raftOptionsOf } from './raft-settings.ts';
import { Rebuild } from './rebuild.ts';
import { limitsOf, withDefaults } from './session-defaults.ts';
import { MESSAGES } from '../../../cluster/protocol/peer-messages.ts';
import { ClusterVersion } from '../../../cluster/membership/cluster-version.ts';

const MONITOR_MS = 500;
/** A timer that is this late is a stall. Followers start an election after twice this time. */
const STALL_MS = 500;
const READY_RETRY_MS = 50;
/** How long startup waits for all ranges to have a leader, once the system range is available. */
const LEADER_WAIT_MAX_MS = 5000;
/**
 * How far the boot clock may drift from the monotonic clock during a lease before the machine counts as having been
 * suspended.
 */
const SUSPEND_TOLERANCE_MS = 50;

export class QuorateNode {
  readonly #config: NodeConfig;
  readonly #ports: NodePorts;
  readonly #env: Env;
  readonly #self: NodeId;
  readonly hlc: Hlc;
  readonly clock: QuorumClock;
  readonly store: Store;
  readonly transport: Transport;
  readonly membership: MembershipManager;
  readonly version: ClusterVersion;
  readonly admin: MembershipAdmin;
  readonly changes: RangeChanges;
  readonly #locator: RangeLocator;
  readonly #transfers: SnapshotTransfer;
  readonly #maintenance: MembershipMaintenance;
  readonly #guard: ClockGuard;
  readonly #majority: MajorityMonitor;
  readonly #echo: PeerEcho;
  readonly #membership: Membership;
  readonly placement: Placement;
  readonly kv: ClusterKvClient;
  /** Undefined if the node has no ports for backups. */
  readonly backups: BackupService | undefined;
  readonly mvcc: MvccStore;
  readonly #log: RaftLogStore;
  readonly #sessions: SessionFactory;
  readonly #sql: SqlServer;
  readonly #snapshots = new OpenSnapshots();
  readonly #floor: SnapshotFloor;
  readonly #closedTimes: ClosedTimestamps;
  readonly #gateway: Gateway;
  readonly #fitness: LeaderFitnessMonitor;
  readonly #disks: DiskMonitor;
  readonly space: ClusterSpace;
  #isReady = false;
  #isDraining = false;
  #isStopping = false;
  /** True once the transport has stopped and the node's files are being closed. */
  #isClosing = false;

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
    const { env, network } = ports;
    this.#config = config;
    this.#ports = ports;
    this.#env = env;
    this.#self = nodeId(config.nodeId);
    this.mvcc = durable.mvcc;
    this.#log = durable.log;
    this.hlc = new Hlc(env.clock, durable.floor);
    const membership = config.roster ?? bootstrapMembership(config.members);
    this.#guard = new ClockGuard(
      { clock: env.clock, hlc: this.hlc },
      this.#self,
      membership.acceptors.members,
      config.settings.maxClockAheadMs,
    );
    this.transport = new Transport(env, network, {
      self: this.#self,
      versionOf: (peer) => this.version.of(peer),
      readHlc: () => this.hlc.read(),
      onStamp: (from, hlc, wallMs) => {
        // The HLC on an append's frame is at least as high as its entries, so it would also advance an acceptor's
        // clock. The CLOCK-2 mutant must therefore disable this forwarding too.
        if (!isBroken('CLOCK-2')) this.hlc.forward(hlc);
        this.#guard.onWallReading(from, wallMs);
      },
      onGeneration: (generation) => this.clock.onGeneration(generation),
    });
    this.#echo = new PeerEcho(this.transport, env.clock);
    const { transport } = this;
    this.membership = this.#makeMembership(membership);
    this.version = new ClusterVersion(this.membership, durable.record.clusterVersion);
    const peers = (): readonly NodeId[] => this.membership.peers;
    this.#membership = new Membership(
      {
        env,
        transport,
        disk: ports.disk,
        membership: this.membership,
        version: this.version,
        onVersion: (version) => network.setClusterVersion?.(version),
        rebuild: new Rebuild({
          self: this.#self,
          transport,
          log: durable.log,
          store: () => this.store,
          locator: () => this.#locator,
        }),
        gather: () => this.clock.tryPublish(TS_ZERO),
        isLossAccepted: ports.isLossAccepted,
        onOlder: () => this.store.stepDown(),
        onFatal: this.#onFatal,
      },
      {
        self: this.#self,
        record: durable.record,
        locality: config.settings.locality,
      },
    );
    this.#majority = new MajorityMonitor(env.clock, () =>
      isQuorum(this.membership.current.acceptors, (node) => this.#isUp(node)),
    );
    this.transport.onPeerChange(() => this.#majority.onChange());
    const ceiling = new ClockCeiling(
      { appendCeiling: (ts) => durable.log.append({ ranges: [], clockCeiling: ts }) },
      durable.floor,
    );
    this.clock = this.#makeClock(ceiling);
    this.#floor = new SnapshotFloor({
      env,
      transport: this.transport,
      clock: this.clock,
      snapshots: this.#snapshots,
      peers,
      // Once a node may have only some of the ranges, its highest applied timestamp can stall while other ranges
      // advance. Use the clock instead.
      appliedTs: () =>
        isBootstrapVersion(this.membership.current) ? this.mvcc.highestTs() : this.hlc.read(),
    });
    this.#transfers = this.#makeTransfers();
    this.#disks = this.#makeDiskMonitor();
    this.store = this.#makeStore(ceiling, durable.recovered);
    this.#closedTimes = new ClosedTimestamps({
      env,
      transport,
      clock: this.clock,
      hlc: this.hlc,
      self: this.#self,
      store: this.store,
      onPublished: (ts) => this.#snapshots.notePublished(ts),
    });
    this.#locator = new RangeLocator(transport, this.store);
    this.#gateway = this.#makeGateway();
    this.kv = this.#gateway.kv;
    this.space = this.#makeSpace();
    this.admin = this.#makeAdmin();
    this.changes = this.#makeChanges();
    this.#maintenance = this.#makeMaintenance();
    this.placement = this.#makePlacement();
    this.#fitness = new LeaderFitnessMonitor({
      log: env.log,
      guard: this.#guard,
      echo: this.#echo,
      maxAheadMs: config.settings.maxClockAheadMs,
      transport,
      store: this.store,
      leaders: this.placement.leaders,
    });
    this.#applyMembership(membership);
    this.membership.onChange((changed) => this.#applyMembership(changed));
    const backupHost = { kv: this.kv, env, clusterId: config.clusterId, scratch: ports.scratch };
    this.backups =
      ports.backup &&
      new BackupService({
        ...backupHost,
        ports: ports.backup,
        sizes: ports.backupSizes,
        memory: new JobMemory(ports.sqlBudget),
      });
    this.#sessions = ports.makeSessions(this.kv, () => this.isReady, this.backups);
    this.#sql = new SqlServer(env, withDefaults(this.#sessions, limitsOf(config.settings)), {
      listen: listenAddressesOf(config),
      connectionsMax: config.settings.connectionsMax,
      rules: ports.rules,
      nodeId: config.nodeId,
    });
  }

  #makeMembership(membership: MembershipRecord): MembershipManager {
    const { saveMembership, onRemoved } = this.#ports;
    const save = async (changed: MembershipRecord): Promise<void> => {
      await saveMembership(changed);
      if (isRemoved(changed, this.#self)) onRemoved();
    };
    return new MembershipManager(
      {
        env: this.#env,
        self: this.#self,
        transport: this.transport,
        save,
        appliedRow: () => this.store.newestAt(MEMBERSHIP_KEY),
        isVotingMember: () => this.#membership.isVotingMember,
        onFatal: this.#onFatal,
      },
      membership,
    );
  }

  #applyMembership(membership: MembershipRecord): void {
    const { acceptors } = membership;
    this.#ports.network.setPeers?.(membership);
    this.transport.setGeneration(acceptors.generation);
    this.clock.setAcceptors(acceptors);
    this.#guard.setAcceptors(acceptors.members);
    this.#majority.onChange();
  }

  #makeAdmin(): MembershipAdmin {
    const { kv, membership, clock, hlc } = this;
    return new MembershipAdmin({
      kv,
      membership,
      clock,
      hlc,
      version: this.version,
    });
  }

  #makeChanges(): RangeChanges {
    const { transport, store, admin } = this;
    return new RangeChanges({
      env: this.#env,
      self: this.#self,
      transport,
      store,
      admin,
      locator: this.#locator,
      isUp: (peer) => this.#isUp(peer),
      isSendingTo: (peer) => this.#transfers.isSendingTo(peer),
      isLeaving: (peer) => nodeIn(this.membership.current, peer)?.isLeaving ?? true,
      transferLeadership: ({ group }, able) => {
        const to = this.placement.leaders.successorOf(group, able);
        if (to !== undefined) store.transferLeadership(group, to);
      },
    });
  }

  #makeMaintenance(): MembershipMaintenance {
    const { store, membership, admin, changes } = this;
    const replicaGc = new ReplicaGc(this.#self, store, this.#locator);
    const { env } = this.#ports;
    return new MembershipMaintenance({
      env,
      store,
      membership,
      admin,
      changes,
      replicaGc,
      onFatal: this.#onFatal,
    });
  }

  #makeDiskMonitor(): DiskMonitor {
    return new DiskMonitor({
      env: this.#env,
      self: this.#self,
      transport: this.transport,
      peers: () => this.membership.peers,
      space: () => this.#ports.usage().disk,
      unflushedBytes: () => this.mvcc.unflushed().bytes,
      isFreeing: (roomBytes) => this.space.reclaimer.isFreeing(roomBytes),
    });
  }

  #makeSpace(): ClusterSpace {
    return new ClusterSpace({
      env: this.#env,
      self: this.#self,
      transport: this.transport,
      peers: () => this.membership.peers,
      store: this.store,
      mvcc: this.mvcc,
      log: this.#log,
      disk: this.#disks,
      kv: this.kv,
      feedRetentionMs: this.#config.settings.feedRetentionMs,
      onFatal: this.#onFatal,
    });
  }

  #makeTransfers(): SnapshotTransfer {
    return new SnapshotTransfer({
      env: this.#env,
      self: this.#self,
      transport: this.transport,
      mvcc: this.mvcc,
      store: () => this.store,
      hasDiskSpace: () => takesReplicas(this.#ports.usage().disk),
    });
  }

  #makeClock(ceiling: ClockCeiling): QuorumClock {
    const { transport } = this;
    const peers = {
      sendRound: (to: NodeId, request: RoundRequest) =>
        transport.cast(to, MESSAGES.clockRound, request),
      sendAnswer: (to: NodeId, answer: RoundAnswer) =>
        transport.cast(to, MESSAGES.clockAnswer, answer),
      isPartitioned: () => this.#majority.isPartitioned,
      leadsEverything: () => this.store.leadsEverything(),
      isVotingMember: () => this.#membership.isVotingMember,
    };
    const clock = new QuorumClock(
      { env: this.#env, hlc: this.hlc, ceiling, peers },
      this.#self,
      this.membership.current.acceptors,
    );
    // Like Raft messages, clock messages are ignored until the peer has announced itself. The peer may know that this
    // node runs on an outdated directory.
    transport.register(MESSAGES.clockRound, (body, { from }) => {
      if (this.#membership.accepts(from)) clock.onRound(from, body);
    });
    transport.register(MESSAGES.clockAnswer, (body, { from }) => {
      if (this.#membership.accepts(from)) clock.onAnswer(from, body);
    });
    return clock;
  }

  #makeStore(ceiling: ClockCeiling, recovered: Map<RangeId, GroupLog>): Store {
    const { transport } = this;
    const { settings } = this.#config;
    const env = this.#env;
    const snapshots = this.#transfers;
    const store = new Store(
      {
        env,
        ceiling,
        recovered,
        mvcc: this.mvcc,
        log: this.#log,
        transport,
        accepts: (peer) => this.#membership.accepts(peer),
        sendRaft: (to, range, bytes) => transport.sendRaft(to, range, bytes),
        flushSends: () => transport.flush(),
        flushAnswers: () => {
          this.#sql.flush();
          this.#ports.flushAnswers?.();
        },
        sendSnapshot: (group, to) => snapshots.send(group, to),
        requestSnapshot: (range, leader) => snapshots.request(range, leader),
        locate: (keys) => this.#locator.locate(keys),
        successorOf: (group, able) => this.placement.leaders.successorOf(group, able),
        isVotingMember: () => this.#membership.isVotingMember,
        onFatal: this.#onFatal,
      },
      {
        self: this.#self,
        env,
        hlc: this.hlc,
        clock: this.clock,
        mvcc: this.mvcc,
        settings: { leaseMs: leaseMsOf(settings) },
        ages: new VersionAges(settings.retentionMs, settings.historyMs),
        suspendWatch: new SuspendDetector(env.clock, SUSPEND_TOLERANCE_MS),
        takeCensus: (gateway, range, txnIds) => {
          if (this.#isUp(gateway)) this.#gateway.census.sendCensus(gateway, range, txnIds);
          else this.store.group(range)?.replica.releaseLocksOf(gateway);
        },
        snapshotFloor: () => this.#floor.lowest(),
        protectedFrom: (range) => this.space.follower.limitOf(range),
        isDiskNearlyFull: ({ replicas }) => replicas.some((id) => this.#disks.isNearlyFullAt(id)),
        runProgram: (program, txn) => this.kv.runProgram(program, txn),
        decodeFilter: (bytes, budget) => this.kv.decodeFilter(bytes, budget),
        recover: (attemptId, anchor, span) =>
          void this.#gateway.recovery.recoverAt(attemptId, anchor, span),
      },
      {
        ...raftOptionsOf(settings),
        quietAfterMs: settings.quietAfterMs,
        tailsBytesMax: settings.raftTailsBytes,
        preferredLeader: this.#ports.preferredLeader,
      },
    );
    transport.onRaft((from, range, bytes) => {
      if (this.#membership.accepts(from)) store.onRaftMessage(from, range, bytes);
    });
    transport.register(MESSAGES.range, (request, context) => {
      const cancellation = waitsForLocks(request) ? context.cancellation() : undefined;
      return store.handle(request, cancellation, context.from);
    });
    transport.onPeerChange((peer, isUp) => {
      if (!isUp) store.onPeerDown(peer);
    });
    return store;
  }

  #makeGateway(): Gateway {
    const { hlc, clock, transport, membership, store } = this;
    return makeGateway({
      self: this.#self,
      env: this.#env,
      settings: this.#config.settings,
      hlc,
      clock,
      transport,
      membership,
      version: this.version,
      store,
      mvcc: this.mvcc,
      scratch: this.#ports.scratch,
      locator: this.#locator,
      majority: this.#majority,
      snapshots: this.#snapshots,
      closedTimes: this.#closedTimes,
      nodeInfo: (node) => this.#nodeInfo(node),
      disks: this.#disks,
      whole: () => ({ placement: this.placement, space: this.space }),
    });
  }

  #makePlacement(): Placement {
    const { transport, store, kv, membership, admin, changes } = this;
    return new Placement({
      env: this.#env,
      self: this.#self,
      settings: this.#config.settings,
      transport,
      store,
      kv,
      roster: membership,
      admin,
      changes,
      disk: () => this.#ports.usage().disk,
      wholeSpans: () => this.space.follower.spans(),
      onFatal: this.#onFatal,
      localityOf: (node) => this.#membership.localityOf(node),
      isFit: (peer) => transport.isAsConnected(peer) && !this.#guard.isTooFarAhead(peer),
      distances: new Distances({
        transport,
        echo: this.#echo,
        self: this.#self,
        hosts: () => new Map(this.membership.current.nodes.map(({ id, host }) => [id, host])),
      }),
    });
  }

  #nodeInfo(nodeId: NodeId): NodeInfo {
    return { nodeId, isUp: this.#isUp(nodeId), locality: this.#membership.localityOf(nodeId) };
  }

  #isUp(node: NodeId): boolean {
    return node === this.#self || this.transport.isUp(node);
  }

  /** Admits a new node to the cluster. Throws `MembershipError` or `KvError`. */
  async join(address: NodeAddress): Promise<Admission> {
    if (!this.#membership.isVotingMember)
      throw new KvError('unavailable', 'this node is not a voting member yet');
    return { ...(await this.admin.join(address)), founders: this.#membership.founders };
  }

  /**
   * Connects to the peers and starts the ranges. Resolves once the SQL port is listening, which may be before the node
   * `isReady`.
   */
  async start(): Promise<void> {
    await this.transport.start();
    this.#membership.start();
    this.store.start();
    this.#disks.start();
    this.#floor.start();
    this.#closedTimes.start();
    this.#maintenance.start();
    this.placement.start();
    await this.#sql.listen(this.#ports.sockets);
    void this.#untilReady();
    this.#monitor();
  }

  #monitor(): void {
    if (this.#isStopping) return;
    this.#log.sealIfIdle().catch(this.#onFatal);
    this.#fitness.check();
    this.#disks.forgetSilent();
    this.space.reclaimer.poll();
    this.space.monitor.poll();
    const { clock, scheduler } = this.#env;
    const dueMs = clock.monotonicMs() + MONITOR_MS;
    scheduler.after(MONITOR_MS, () => {
      this.#noteDelay(clock.monotonicMs() - dueMs);
      this.#monitor();
    });
  }

  #noteDelay(lateMs: number): void {
    if (lateMs < STALL_MS || !this.#isReady) return;
    this.#env.counters.loopStallMs += lateMs;
    this.#env.log.warn(
      { lateMs: Math.round(lateMs) },
      'node: the event loop stalled; the CPU is overloaded, or the process was paused or swapped out',
    );
  }

  /**
   * Sets the node to ready once it is a voting member, has read the system range through its leader, and has replayed
   * its log.
   */
  async #untilReady(): Promise<void> {
    while (!this.#isStopping && !this.#membership.isVotingMember) {
      await this.#env.scheduler.sleep(READY_RETRY_MS);
    }
    while (!this.#isStopping && !this.#isReady) {
      const txn = this.kv.begin({ txnMaxBytes: 1, signal: new AbortController().signal });
      try {
        await txn.get(SYSTEM_SPAN.start, undefined);
        await this.#waitForLeaders();
        await untilReplayed(this.#env, () => (this.#isStopping ? [] : this.store.groups()));
        this.#isReady = true;
        this.backups?.start();
        this.space.follower.start();
        this.#env.log.info({}, 'node: ready');
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        await this.#env.scheduler.sleep(READY_RETRY_MS);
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
    const { clock, scheduler, log } = this.#env;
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

  /** Accepts a SQL connection that did not arrive through the SQL port. */
  accept(socket: StreamSocket): void {
    this.#sql.accept(socket);
  }

  get id(): NodeId {
    return this.#self;
  }

  get env(): Env {
    return this.#env;
  }

  /** True once the node has been cut off from the majority for a short time. */
  get isPartitioned(): boolean {
    return this.#majority.isPartitioned;
  }

  get isReady(): boolean {
    return this.#isReady && !this.#isDraining && !this.#isStopping;
  }

  /**
   * A human-readable explanation of what the node is waiting for, such as a rebuild or the end of a drain. Undefined in
   * normal operation.
   */
  get waitsFor(): string | undefined {
    if (!this.#isDraining) return this.#membership.waitsFor;
    return `this node is draining, and stops when its clients have finished their transactions; open connections: ${this.#sql.connectionCount}`;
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
    this.#membership.stop();
    this.#floor.stop();
    this.#closedTimes.stop();
    this.#maintenance.stop();
    this.placement.stop();
    this.#disks.stop();
    this.space.follower.stop();
    this.space.monitor.stop();
    const reclaimed = this.space.reclaimer.stop();
    const backupsStopped = this.backups?.stop();
    await this.#sql.close();
    await backupsStopped;
    await this.#sessions.stop?.();
    await this.store.stop();
    await reclaimed;
    await this.transport.stop();
    this.#isClosing = true;
    await this.#log.close();
    await this.#ports.engine.close();
  }

  /**
   * Reports a fatal error, except while the files are being closed. Work that fails then is interrupted as in a crash,
   * and the next start recovers from that.
   */
  readonly #onFatal = (error: unknown): void => {
    if (!this.#isClosing) this.#ports.onFatal(error);
    else
      this.#env.log.warn({ error: String(error) }, 'node: shutdown interrupted a background task');
  };

  /** Starts measuring round-trip times to the peers. The results appear in a later `status`. */
  measurePeers(): void {
    this.#echo.measure();
  }

  status(): NodeStatus {
    const { networkStatus, usage } = this.#ports;
    return statusOf({
      config: { ...this.#config, members: this.membership.current.nodes },
      clusterVersion: this.version.current,
      isReady: this.isReady,
      waitsFor: this.waitsFor,
      sqlPort: this.#sql.port,
      clientCount: this.#sql.connectionCount,
      clients: this.#sql.statistics,
      usage: usage(),
      network: networkStatus?.() ?? { warnings: [], certificatesExpireMs: undefined },
      env: this.#env,
      clock: this.clock,
      store: this.store,
      transport: this.transport,
      explained: this.placement.explain(),
      backups: this.backups?.monitor.jobs(),
      subscriptions: this.#sessions.subscriptionStatus?.(),
      protections: this.space.monitor.status(),
      echo: this.#echo,
      membership: this.#membership,
      log: this.#log,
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
