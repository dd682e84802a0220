/**
 * The composition root: one node from its ports and its configuration. Everything below gets what it needs from here;
 * nothing below knows a real clock, socket or file. Tests make whole clusters of these in one process.
 *
 * Start: disk and versions are read, the log is recovered, the clock starts from its durable ceiling, then peers are
 * connected, then ranges run; SQL clients are let in once the system range serves and all others have leaders (57P03
 * until then).
 * Stop: clients first, then ranges, a checkpoint, the log. A failure that leaves a promise in doubt ends the node.
 */
import type { NodeId, RangeId } from '../base/ids.ts';
import { nodeId, rangeId } from '../base/ids.ts';
import { isBroken } from '../base/mutant.ts';
import { KEY_MAX, KEY_MIN } from '../base/span.ts';
import { TS_ZERO } from '../base/timestamp.ts';
import type { Env } from '../env/env.ts';
import type { StreamSocket } from '../env/sockets.ts';
import type { NodeStatus } from '../admin/status.ts';
import type { NodeInfo } from '../kv/kv-client.ts';
import { KvError } from '../kv/kv-errors.ts';
import { SYSTEM_SPAN } from '../kv/keyspace.ts';
import type { AccessRules } from '../pgwire/login/access-rules.ts';
import type { LoginHost } from '../pgwire/login/client-login.ts';
import { SqlServer } from '../pgwire/server.ts';
import { isQuorum } from '../../cluster/clock/acceptors.ts';
import { ClockCeiling } from '../../cluster/clock/clock-ceiling.ts';
import { ClockGuard } from '../../cluster/clock/clock-guard.ts';
import { Hlc } from '../../cluster/clock/hlc.ts';
import type { RoundAnswer, RoundRequest } from '../../cluster/clock/quorum-clock.ts';
import { QuorumClock } from '../../cluster/clock/quorum-clock.ts';
import { SuspendWatch } from '../../cluster/clock/suspend-watch.ts';
import { ROUND_CODEC } from '../../cluster/clock/round-codec.ts';
import type { RangeDescriptor } from '../../cluster/protocol/range-descriptor.ts';
import { firstReplicas } from '../../cluster/protocol/range-descriptor.ts';
import { RANGE_CODEC } from '../../cluster/protocol/range-codec.ts';
import { waitsForLocks } from '../../cluster/gateway/routing/range-sender.ts';
import type { RangeRequest } from '../../cluster/protocol/requests.ts';
import type { GroupLog } from '../../cluster/store/raft-group.ts';
import { SnapshotTransfer } from '../../cluster/store/snapshot-transfer.ts';
import { VersionAges } from '../../cluster/replica/age-marks.ts';
import { Store } from '../../cluster/store/store.ts';
import type { ClusterKvClient } from '../../cluster/gateway/cluster-kv-client.ts';
import { OpenSnapshots } from '../../cluster/gateway/reads/open-snapshots.ts';
import { SnapshotFloor } from '../../cluster/gateway/reads/snapshot-floor.ts';
import { ClosedTimes } from '../../cluster/store/closed-times.ts';
import { RangeChanges } from '../../cluster/membership/range-changes.ts';
import { RangeLocator } from '../../cluster/membership/range-locator.ts';
import { RosterAdmin } from '../../cluster/membership/roster-admin.ts';
import { RosterKeeper } from '../../cluster/membership/roster-keeper.ts';
import type { NodeAddress, Roster } from '../../cluster/membership/roster.ts';
import {
  ROSTER_KEY,
  foundingRoster,
  isFounding,
  isStruckOff,
  nodeIn,
} from '../../cluster/membership/roster.ts';
import { Strays } from '../../cluster/membership/strays.ts';
import { Upkeep } from '../../cluster/membership/upkeep.ts';
import { takesReplicas } from '../../cluster/placement/disk-room.ts';
import { Placement } from '../../cluster/placement/placement.ts';
import { ClusterSpace } from '../../cluster/space/cluster-space.ts';
import { DiskWatch } from '../../cluster/space/disk-watch.ts';
import { Distances } from '../../cluster/transport/distances.ts';
import { PeerEcho } from '../../cluster/transport/peer-echo.ts';
import { MajorityWatch } from '../../cluster/transport/majority-watch.ts';
import { Transport } from '../../cluster/transport/transport.ts';
import type { MvccStore } from '../../storage/mvcc/mvcc-store.ts';
import type { RaftLogStore } from '../../storage/raftlog/raft-log-store.ts';
import type { NodeConfig } from './config.ts';
import { listenAddressesOf } from './listen-addresses.ts';
import type { DurableState } from './durable-state.ts';
import { openDurableState } from './durable-state.ts';
import { FitnessWatch } from './fitness-watch.ts';
import type { Gateway } from './gateway.ts';
import { makeGateway } from './gateway.ts';
import { untilReplayed } from './log-replay.ts';
import { Membership } from './membership.ts';
import type { Admission, NodePorts } from './node-ports.ts';
import { statusOf } from './node-status.ts';
import { leaseMsOf, raftOptionsOf } from './raft-settings.ts';
import { Rebuild } from './rebuild.ts';
import { limitsOf, withDefaults } from './session-defaults.ts';

const WATCH_MS = 500;
const READY_RETRY_MS = 50;
/** How long clients are kept waiting for ranges without a leader, once the system range serves. */
const LED_MAX_MS = 5000;
/** Boot time may run this far from the monotonic clock within a lease. */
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
  readonly roster: RosterKeeper;
  readonly admin: RosterAdmin;
  readonly changes: RangeChanges;
  readonly #locator: RangeLocator;
  readonly #transfers: SnapshotTransfer;
  readonly #upkeep: Upkeep;
  readonly #guard: ClockGuard;
  readonly #majority: MajorityWatch;
  readonly #echo: PeerEcho;
  readonly #membership: Membership;
  readonly placement: Placement;
  readonly kv: ClusterKvClient;
  readonly #mvcc: MvccStore;
  readonly #log: RaftLogStore;
  readonly #sql: SqlServer;
  readonly #snapshots = new OpenSnapshots();
  readonly #floor: SnapshotFloor;
  readonly #closedTimes: ClosedTimes;
  readonly #gateway: Gateway;
  readonly #fitness: FitnessWatch;
  readonly #disks: DiskWatch;
  readonly #space: ClusterSpace;
  #isReady = false;
  #isDraining = false;
  #isStopping = false;
  /** Nothing leaves this node any more, and its files are being closed. */
  #isClosing = false;

  /** Reads what is durable, and connects nothing yet. Rejects with typed errors: corruption, a locked directory. */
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
    this.#mvcc = durable.mvcc;
    this.#log = durable.log;
    this.hlc = new Hlc(env.clock, durable.floor);
    const roster = config.roster ?? foundingRoster(config.members);
    this.#guard = new ClockGuard(
      { clock: env.clock, hlc: this.hlc },
      this.#self,
      roster.acceptors.members,
      config.settings.maxClockAheadMs,
    );
    this.transport = new Transport(env, network, {
      readHlc: () => this.hlc.read(),
      onStamp: (from, hlc, wallMs) => {
        // An append's stamp lies at or above its entries: it would forward an acceptor as well as they do.
        if (!isBroken('CLOCK-2')) this.hlc.forward(hlc);
        this.#guard.onWallReading(from, wallMs);
      },
      onGeneration: (generation) => this.clock.onGeneration(generation),
    });
    this.#echo = new PeerEcho(this.transport, env.clock);
    const { transport } = this;
    this.roster = this.#makeRoster(roster);
    const peers = (): readonly NodeId[] => this.roster.peers;
    this.#membership = new Membership(
      {
        env,
        transport,
        disk: ports.disk,
        roster: this.roster,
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
    this.#majority = new MajorityWatch(env.clock, () =>
      isQuorum(this.roster.current.acceptors, (node) => this.#isUp(node)),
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
      // Where nodes have only some ranges, what is applied here may stand still while others go on.
      appliedTs: () => (isFounding(this.roster.current) ? this.#mvcc.highestTs() : this.hlc.read()),
    });
    this.#transfers = this.#makeTransfers();
    this.#disks = this.#makeDiskWatch();
    this.store = this.#makeStore(ceiling, durable.recovered);
    this.#space = this.#makeSpace();
    this.#closedTimes = new ClosedTimes({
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
    this.admin = this.#makeAdmin();
    this.changes = this.#makeChanges();
    this.#upkeep = this.#makeUpkeep();
    this.placement = this.#makePlacement();
    this.#fitness = new FitnessWatch({
      log: env.log,
      guard: this.#guard,
      transport,
      store: this.store,
      leaders: this.placement.leaders,
    });
    this.#follow(roster);
    this.roster.onChange((changed) => this.#follow(changed));
    this.#sql = new SqlServer(
      env,
      withDefaults(
        ports.makeSessions(this.kv, () => this.isReady),
        limitsOf(config.settings),
      ),
      {
        listen: listenAddressesOf(config),
        connectionsMax: config.settings.connectionsMax,
        rules: ports.rules,
        nodeId: config.nodeId,
      },
    );
  }

  #makeRoster(roster: Roster): RosterKeeper {
    const { saveRoster, onStruckOff } = this.#ports;
    const save = async (changed: Roster): Promise<void> => {
      await saveRoster(changed);
      if (isStruckOff(changed, this.#self)) onStruckOff();
    };
    return new RosterKeeper(
      {
        env: this.#env,
        self: this.#self,
        transport: this.transport,
        save,
        appliedRow: () => this.store.newestAt(ROSTER_KEY),
        takesPart: () => this.#membership.takesPart,
        onFatal: this.#onFatal,
      },
      roster,
    );
  }

  #follow(roster: Roster): void {
    const { acceptors } = roster;
    this.#ports.network.setPeers?.(roster);
    this.transport.setGeneration(acceptors.generation);
    this.clock.setAcceptors(acceptors);
    this.#guard.setAcceptors(acceptors.members);
    this.#majority.onChange();
  }

  #makeAdmin(): RosterAdmin {
    const { kv, roster, clock, hlc } = this;
    return new RosterAdmin({
      kv,
      roster,
      clock,
      hlc,
      olderPeers: () => this.#membership.olderPeers(),
      isUp: (peer) => this.#isUp(peer),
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
      isLeaving: (peer) => nodeIn(this.roster.current, peer)?.isLeaving ?? true,
      handOver: ({ group }, able) => {
        const to = this.placement.leaders.successorOf(group, able);
        if (to !== undefined) store.handOver(group, to);
      },
    });
  }

  #makeUpkeep(): Upkeep {
    const { store, roster, admin, changes } = this;
    const strays = new Strays(this.#self, store, this.#locator);
    const { env } = this.#ports;
    return new Upkeep({ env, store, roster, admin, changes, strays, onFatal: this.#onFatal });
  }

  #makeDiskWatch(): DiskWatch {
    return new DiskWatch({
      env: this.#env,
      self: this.#self,
      transport: this.transport,
      peers: () => this.roster.peers,
      space: () => this.#ports.usage().disk,
      unflushedBytes: () => this.#mvcc.unflushed().bytes,
      isFreeing: (roomBytes) => this.#space.reclaimer.isFreeing(roomBytes),
    });
  }

  #makeSpace(): ClusterSpace {
    return new ClusterSpace({
      env: this.#env,
      self: this.#self,
      transport: this.transport,
      peers: () => this.roster.peers,
      store: this.store,
      mvcc: this.#mvcc,
      log: this.#log,
      disk: this.#disks,
      onFatal: this.#onFatal,
    });
  }

  #makeTransfers(): SnapshotTransfer {
    return new SnapshotTransfer({
      env: this.#env,
      self: this.#self,
      transport: this.transport,
      mvcc: this.#mvcc,
      store: () => this.store,
      hasRoom: () => takesReplicas(this.#ports.usage().disk),
    });
  }

  #makeClock(ceiling: ClockCeiling): QuorumClock {
    const { transport } = this;
    const peers = {
      sendRound: (to: NodeId, request: RoundRequest) => transport.cast(to, 'clock.round', request),
      sendAnswer: (to: NodeId, answer: RoundAnswer) => transport.cast(to, 'clock.answer', answer),
      isCutOff: () => this.#majority.isCutOff,
      leadsEverything: () => this.store.leadsEverything(),
      takesPart: () => this.#membership.takesPart,
    };
    const clock = new QuorumClock(
      { env: this.#env, hlc: this.hlc, ceiling, peers },
      this.#self,
      this.roster.current.acceptors,
    );
    // As with Raft's messages: the peer may know that this member runs on an old copy.
    transport.register(
      'clock.round',
      (body, { from }) => {
        if (this.#membership.accepts(from)) clock.onRound(from, body as RoundRequest);
      },
      ROUND_CODEC,
    );
    transport.register(
      'clock.answer',
      (body, { from }) => {
        if (this.#membership.accepts(from)) clock.onAnswer(from, body as RoundAnswer);
      },
      ROUND_CODEC,
    );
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
        mvcc: this.#mvcc,
        log: this.#log,
        transport,
        accepts: (peer) => this.#membership.accepts(peer),
        sendRaft: (to, range, bytes) => transport.sendRaft(to, range, bytes),
        flushSends: () => transport.flush(),
        flushAnswers: () => this.#sql.flush(),
        sendSnapshot: (group, to) => snapshots.send(group, to),
        requestSnapshot: (range, leader) => snapshots.request(range, leader),
        locate: (keys) => this.#locator.locate(keys),
        successorOf: (group, able) => this.placement.leaders.successorOf(group, able),
        takesPart: () => this.#membership.takesPart,
        onFatal: this.#onFatal,
      },
      {
        self: this.#self,
        env,
        hlc: this.hlc,
        clock: this.clock,
        mvcc: this.#mvcc,
        settings: { leaseMs: leaseMsOf(settings) },
        ages: new VersionAges(settings.retentionMs, settings.historyMs),
        suspendWatch: new SuspendWatch(env.clock, SUSPEND_TOLERANCE_MS),
        takeCensus: (gateway, range, txnIds) => {
          if (this.#isUp(gateway)) this.#gateway.census.ask(gateway, range, txnIds);
          else this.store.group(range)?.replica.releaseLocksOf(gateway);
        },
        snapshotFloor: () => this.#floor.lowest(),
        isDiskNearlyFull: ({ replicas }) => replicas.some((id) => this.#disks.isNearlyFullAt(id)),
        runProgram: (program, txn) => this.kv.runProgram(program, txn),
        recover: (attemptId, anchor, span) =>
          void this.#gateway.recovery.recoverAt(attemptId, anchor, span),
      },
      {
        ...raftOptionsOf(settings),
        quietAfterMs: settings.quietAfterMs,
        tailsBytesMax: settings.raftTailsBytes,
      },
    );
    transport.onRaft((from, range, bytes) => {
      if (this.#membership.accepts(from)) store.onRaftMessage(from, range, bytes);
    });
    transport.register(
      'range',
      (body, context) => {
        const request = body as RangeRequest;
        const cancellation = waitsForLocks(request) ? context.cancellation() : undefined;
        return store.handle(request, cancellation, context.from);
      },
      RANGE_CODEC,
    );
    transport.onPeerChange((peer, isUp) => {
      if (!isUp) store.onPeerDown(peer);
    });
    return store;
  }

  #makeGateway(): Gateway {
    const { hlc, clock, transport, roster, store } = this;
    return makeGateway({
      self: this.#self,
      env: this.#env,
      settings: this.#config.settings,
      hlc,
      clock,
      transport,
      roster,
      store,
      mvcc: this.#mvcc,
      scratch: this.#ports.scratch,
      locator: this.#locator,
      majority: this.#majority,
      snapshots: this.#snapshots,
      closedTimes: this.#closedTimes,
      nodeInfo: (node) => this.#nodeInfo(node),
      disks: this.#disks,
      whole: () => ({ placement: this.placement, space: this.#space }),
    });
  }

  #makePlacement(): Placement {
    const { transport, store, kv, roster, admin, changes } = this;
    return new Placement({
      env: this.#env,
      self: this.#self,
      settings: this.#config.settings,
      transport,
      store,
      kv,
      roster,
      admin,
      changes,
      disk: () => this.#ports.usage().disk,
      onFatal: this.#onFatal,
      localityOf: (node) => this.#membership.localityOf(node),
      isFit: (peer) => transport.isAsConnected(peer) && !this.#guard.isOutside(peer),
      distances: new Distances({
        transport,
        echo: this.#echo,
        self: this.#self,
        hosts: () => new Map(this.roster.current.nodes.map(({ id, host }) => [id, host])),
      }),
    });
  }

  #nodeInfo(nodeId: NodeId): NodeInfo {
    return { nodeId, isUp: this.#isUp(nodeId), locality: this.#membership.localityOf(nodeId) };
  }

  #isUp(node: NodeId): boolean {
    return node === this.#self || this.transport.isUp(node);
  }

  /** Admits a new node. Throws `RosterError`, `KvError`. */
  async join(address: NodeAddress): Promise<Admission> {
    if (!this.#membership.takesPart) throw new KvError('unavailable', 'this node has no say yet');
    return { ...(await this.admin.join(address)), founders: this.#membership.founders };
  }

  /** Connects to the peers and runs the ranges; resolves once SQL clients are let in. */
  async start(): Promise<void> {
    await this.transport.start();
    this.#membership.start();
    this.store.start();
    this.#disks.start();
    this.#floor.start();
    this.#closedTimes.start();
    this.#upkeep.start();
    this.placement.start();
    await this.#sql.listen(this.#ports.sockets);
    void this.#untilReady();
    this.#watch();
  }

  #watch(): void {
    if (this.#isStopping) return;
    this.#log.sealIfIdle().catch(this.#onFatal);
    this.#fitness.look();
    this.#disks.forgetSilent();
    this.#space.reclaimer.look();
    this.#env.scheduler.after(WATCH_MS, () => this.#watch());
  }

  /** Ready: this node takes part, has read the system range through its leader, and has applied its log. */
  async #untilReady(): Promise<void> {
    while (!this.#isStopping && !this.#membership.takesPart) {
      await this.#env.scheduler.sleep(READY_RETRY_MS);
    }
    while (!this.#isStopping && !this.#isReady) {
      const txn = this.kv.begin({ txnMaxBytes: 1, signal: new AbortController().signal });
      try {
        await txn.get(SYSTEM_SPAN.start, undefined);
        await this.#untilLed();
        await untilReplayed(this.#env, () => (this.#isStopping ? [] : this.store.groups()));
        this.#isReady = true;
        this.#env.log.info({}, 'node: ready');
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        await this.#env.scheduler.sleep(READY_RETRY_MS);
      } finally {
        txn.rollback();
      }
    }
  }

  /** Until every range has a leader; one that finds none keeps nobody from the others for long. */
  async #untilLed(): Promise<void> {
    const { clock, scheduler, log } = this.#env;
    const deadlineMs = clock.monotonicMs() + LED_MAX_MS;
    while (!this.#isStopping && !this.store.isLed()) {
      if (clock.monotonicMs() > deadlineMs) {
        log.warn({}, 'node: some range has no leader');
        return;
      }
      await scheduler.sleep(READY_RETRY_MS);
    }
  }

  /** For all SQL clients that log in from now on. */
  useRules(rules: AccessRules): void {
    this.#sql.useRules(rules);
  }

  /** For clients that log in by another way than SQL. */
  get login(): LoginHost {
    return this.#sql.login;
  }

  /** A SQL client that has come by another way than the SQL port. */
  accept(socket: StreamSocket): void {
    this.#sql.accept(socket);
  }

  get id(): NodeId {
    return this.#self;
  }

  get env(): Env {
    return this.#env;
  }

  get isReady(): boolean {
    return this.#isReady && !this.#isDraining && !this.#isStopping;
  }

  /** Why it has no say in the cluster's decisions, in a sentence; undefined when it has. */
  get waitsFor(): string | undefined {
    if (!this.#isDraining) return this.#membership.waitsFor;
    return `it stops as soon as its clients have ended their transactions: ${this.#sql.connectionCount} left`;
  }

  /**
   * Before `stop`, where clients have other nodes to go to: takes no new ones, and lets those there end the transactions
   * they are in, for `maxMs` at most.
   */
  async drain(maxMs: number): Promise<void> {
    this.#isDraining = true;
    await this.#sql.drain(maxMs);
  }

  /** Stops in order: clients, ranges, a last checkpoint, files. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#membership.stop();
    this.#floor.stop();
    this.#closedTimes.stop();
    this.#upkeep.stop();
    this.placement.stop();
    this.#disks.stop();
    const reclaimed = this.#space.reclaimer.stop();
    await this.#sql.close();
    await this.store.stop();
    await reclaimed;
    await this.transport.stop();
    this.#isClosing = true;
    await this.#log.close();
    await this.#ports.engine.close();
  }

  /** Work that finds the files closed under it is cut off as by a kill, which the next start makes good. */
  readonly #onFatal = (error: unknown): void => {
    if (!this.#isClosing) this.#ports.onFatal(error);
    else this.#env.log.warn({ error: String(error) }, 'node: work was cut off by its stop');
  };

  /** For the next who ask for `status`. */
  measurePeers(): void {
    this.#echo.measure();
  }

  status(): NodeStatus {
    const { networkStatus, usage } = this.#ports;
    return statusOf({
      config: { ...this.#config, members: this.roster.current.nodes },
      isReady: this.isReady,
      waitsFor: this.waitsFor,
      sqlPort: this.#sql.port,
      clientCount: this.#sql.connectionCount,
      usage: usage(),
      network: networkStatus?.() ?? { warnings: [], certificatesExpireMs: undefined },
      env: this.#env,
      clock: this.clock,
      store: this.store,
      transport: this.transport,
      explained: this.placement.explain(),
      echo: this.#echo,
      membership: this.#membership,
      log: this.#log,
      mvcc: this.#mvcc,
    });
  }
}

/** A cluster with a fixed list of members is born with all of them as voters of its first range. */
function bootstrapRange(config: NodeConfig): RangeDescriptor {
  return {
    rangeId: rangeId(1),
    generation: 0,
    start: KEY_MIN,
    end: KEY_MAX,
    ...firstReplicas(config.members.map((member) => nodeId(member.id))),
  };
}
