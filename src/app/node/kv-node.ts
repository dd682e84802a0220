/**
 * Assembles the part of a node that serves the key-value interface: its clock, transport, membership, ranges and
 * gateway. All components get their dependencies from here, and none uses a real clock, socket or file directly. Tests
 * can therefore run whole clusters in one process. `QuorateNode` adds SQL and the node's life cycle.
 */
import type { NodeId, RangeId } from '../../../base/ids.ts';
import { nodeId } from '../../../base/ids.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import { RELEASE_VERSION, SAFE_DEFAULTS_VERSION } from '../../../base/version.ts';
import type { Env } from '../../../base/env/env.ts';
import type { NodeInfo } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { isQuorum } from '../../../cluster/clock/acceptors.ts';
import { ClockCeiling } from '../../../cluster/clock/clock-ceiling.ts';
import { ClockGuard } from '../../../cluster/clock/clock-guard.ts';
import { ClockRecorder } from '../../../cluster/clock/clock-recorder.ts';
import { Hlc } from '../../../cluster/clock/hlc.ts';
import { makeClock } from './clock.ts';
import type { QuorumClock } from '../../../cluster/clock/quorum-clock.ts';
import type { RelayedGathers } from '../../../cluster/clock/relayed-gathers.ts';
import { SuspendDetector } from '../../../cluster/clock/suspend-detector.ts';
import { urgencyOfReply, waitsForLocks } from '../../../cluster/protocol/request-traits.ts';
import type { GroupLog } from '../../../cluster/store/raft-group.ts';
import { SnapshotTransfer } from '../../../cluster/store/snapshot-transfer.ts';
import { VersionAges } from '../../../cluster/replica/age-marks.ts';
import { Store } from '../../../cluster/store/store.ts';
import type { ClusterKvClient } from '../../../cluster/gateway/cluster-kv-client.ts';
import { OpenSnapshots } from '../../../cluster/gateway/reads/open-snapshots.ts';
import { SnapshotFloor } from '../../../cluster/gateway/reads/snapshot-floor.ts';
import { ClosedTimestamps } from '../../../cluster/store/closed-timestamps.ts';
import { Gossip, NEIGHBORS_MAX } from '../../../cluster/gossip/gossip.ts';
import { Overlay } from '../../../cluster/gossip/overlay.ts';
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
import { DiskStallMonitor } from './disk-stall-monitor.ts';
import type { DurableState } from './durable-state.ts';
import { LeaderFitnessMonitor } from './leader-fitness-monitor.ts';
import type { Gateway } from './gateway.ts';
import { makeGateway } from './gateway.ts';
import { Membership } from './membership.ts';
import { RecentReleases } from '../../../cluster/leader/locks/recent-releases.ts';
import { ClaimMemory } from '../../../cluster/leader/reservations/granted-claims.ts';
import type { Admission, NodePorts } from './node-ports.ts';
import { OutageDetector } from './outage-detector.ts';
import { leaseMsOf, raftOptionsOf } from './raft-settings.ts';
import { Rebuild } from './rebuild.ts';
import { MESSAGES } from '../../../cluster/protocol/peer-messages.ts';
import { witnessStorageOf } from './saved-witness.ts';
import { ClusterVersion } from '../../../cluster/membership/cluster-version.ts';
import { UpgradeFinalizer } from '../../../cluster/membership/upgrade-finalizer.ts';
import { shortcutsWithout } from '../../../base/shortcuts.ts';
import type { RangeRequest } from '../../../cluster/protocol/requests.ts';
import type { RangeReply } from '../../../cluster/protocol/replies.ts';
import type { CallContext } from '../../../cluster/transport/transport.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { handleTraced } from '../../../cluster/store/traced-requests.ts';
import { run } from '../../../base/steps.ts';
import { answerReadBatch } from '../../../cluster/store/read-batches.ts';
import { readWithoutWaiting } from '../../../storage/mvcc/large/read-values.ts';

/**
 * How far the boot clock may drift from the monotonic clock during a lease before the machine counts as having been
 * suspended.
 */
const SUSPEND_TOLERANCE_MS = 50;

export abstract class KvNode {
  protected readonly config: NodeConfig;
  protected readonly ports: NodePorts;
  readonly env: Env;
  readonly #self: NodeId;
  readonly hlc: Hlc;
  readonly clock: QuorumClock;
  readonly #relays: RelayedGathers;
  readonly store: Store;
  readonly transport: Transport;
  readonly gossip: Gossip;
  readonly membership: MembershipManager;
  readonly version: ClusterVersion;
  protected readonly upgrade: UpgradeFinalizer;
  readonly admin: MembershipAdmin;
  readonly changes: RangeChanges;
  readonly #locator: RangeLocator;
  readonly #transfers: SnapshotTransfer;
  readonly #maintenance: MembershipMaintenance;
  readonly #guard: ClockGuard;
  protected readonly clocks: ClockRecorder;
  readonly #majority: MajorityMonitor;
  protected readonly echo: PeerEcho;
  protected readonly ownMembership: Membership;
  readonly placement: Placement;
  readonly kv: ClusterKvClient;
  readonly mvcc: MvccStore;
  protected readonly raftLog: RaftLogStore;
  readonly #snapshots = new OpenSnapshots();
  readonly #floor: SnapshotFloor;
  readonly #closedTimes: ClosedTimestamps;
  readonly #txnRoom: { freeBytes: number };
  readonly #gateway: Gateway;
  readonly #fitness: LeaderFitnessMonitor;
  protected readonly diskStalls: DiskStallMonitor;
  protected readonly disks: DiskMonitor;
  readonly space: ClusterSpace;
  /** True once the transport has stopped and the node's files are being closed. */
  #isClosing = false;

  protected constructor(config: NodeConfig, ports: NodePorts, durable: DurableState) {
    const { env, network } = ports;
    this.config = config;
    this.ports = ports;
    this.#txnRoom = { freeBytes: config.settings.txnBytes };
    this.env = env;
    this.#self = nodeId(config.nodeId);
    this.mvcc = durable.mvcc;
    this.raftLog = durable.log;
    this.hlc = new Hlc(env.clock, durable.floor);
    const membership = config.roster ?? bootstrapMembership(config.members);
    this.#guard = new ClockGuard(
      { clock: env.clock, hlc: this.hlc },
      this.#self,
      membership.acceptors.members,
      config.settings.maxClockAheadMs,
    );
    const shortcuts = shortcutsWithout(config.settings.shortcutsOff);
    this.transport = new Transport(env, network, {
      self: this.#self,
      mayDelayFrames: shortcuts['shared-frames'],
      peers: () => this.membership.peers,
      versionOf: (peer) => this.version.of(peer),
      readHlc: () => this.hlc.read(),
      onStamp: (from, hlc, wallMs) => {
        // The HLC on an append's frame is at least as high as its entries, so it would also advance an acceptor's
        // clock. The CLOCK-2 mutant must therefore disable this forwarding too.
        if (!isBroken('CLOCK-2')) this.hlc.forward(hlc);
        this.#guard.onWallReading(from, wallMs);
      },
      onGeneration: (generation) => this.clock.onGeneration(generation),
      revocationMark: () =>
        this.version.current < SAFE_DEFAULTS_VERSION ? TS_ZERO : this.clock.revocations.ts,
      onRevocationMark: (mark) => this.clock.revocations.raise(mark),
    });
    this.echo = new PeerEcho(this.transport, env.clock);
    const { transport } = this;
    this.membership = this.#makeMembership(membership);
    this.version = new ClusterVersion(
      this.membership,
      (peer) => transport.senders.of(peer)?.epoch,
      durable.record.clusterVersion,
    );
    const peers = (): readonly NodeId[] => this.membership.peers;
    this.gossip = this.#makeGossip();
    this.ownMembership = new Membership(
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
    this.upgrade = this.#makeUpgrade(durable);
    this.#majority = new MajorityMonitor(env.responsive, () =>
      isQuorum(this.membership.current.acceptors, (node) => this.#isUp(node)),
    );
    this.transport.onPeerChange(() => this.#majority.onChange());
    const ceiling = new ClockCeiling(
      { appendCeiling: (ts) => durable.log.append({ ranges: [], clockCeiling: ts }) },
      durable.floor,
      // The timestamps follow the other nodes if this node's wall clock is behind.
      () => Math.max(env.clock.wallMs(), this.#guard.medianWallMs() ?? 0),
    );
    [this.clock, this.#relays] = makeClock({
      self: this.#self,
      env,
      hlc: this.hlc,
      ceiling,
      transport,
      shortcuts,
      membership: this.membership,
      ownMembership: this.ownMembership,
      majority: this.#majority,
      leadsEverything: () => this.store.leadsEverything(),
      confirmOnlyRange: () => this.store.confirmOnlyRange(),
      nodeInfo: (node) => this.#nodeInfo(node),
    });
    this.#floor = new SnapshotFloor({
      env,
      gossip: this.gossip,
      clock: this.clock,
      snapshots: this.#snapshots,
      peers,
      // Once a node may have only some of the ranges, its highest applied timestamp can stall while other ranges
      // advance. Use the clock instead.
      appliedTs: () =>
        isBootstrapVersion(this.membership.current) ? this.mvcc.highestTs() : this.hlc.read(),
    });
    this.disks = this.#makeDiskMonitor();
    this.#transfers = this.#makeTransfers();
    this.store = this.#makeStore(ceiling, durable.recovered);
    this.diskStalls = new DiskStallMonitor(env, durable, this.store, transport);
    this.#closedTimes = new ClosedTimestamps({
      env,
      transport,
      gossip: this.gossip,
      clock: this.clock,
      hlc: this.hlc,
      self: this.#self,
      store: this.store,
      onPublished: (ts) => this.#snapshots.notePublished(ts),
    });
    this.#locator = new RangeLocator(transport, this.store);
    this.#gateway = this.#makeGateway();
    this.kv = this.#gateway.kv;
    this.clocks = this.#makeClockRecorder();
    this.space = this.#makeSpace();
    this.admin = this.#makeAdmin();
    this.changes = this.#makeChanges();
    this.#maintenance = this.#makeMaintenance();
    this.placement = this.#makePlacement();
    this.#fitness = new LeaderFitnessMonitor({
      log: env.log,
      guard: this.#guard,
      echo: this.echo,
      maxAheadMs: config.settings.maxClockAheadMs,
      transport,
      store: this.store,
      leaders: this.placement.leaders,
      disks: this.disks,
    });
    this.#applyMembership(membership);
    this.membership.onChange((changed) => this.#applyMembership(changed));
  }

  #makeMembership(membership: MembershipRecord): MembershipManager {
    const { saveMembership, onRemoved } = this.ports;
    const save = async (changed: MembershipRecord): Promise<void> => {
      await saveMembership(changed);
      if (isRemoved(changed, this.#self)) onRemoved();
    };
    return new MembershipManager(
      {
        env: this.env,
        self: this.#self,
        transport: this.transport,
        save,
        appliedRow: () => this.store.newestAt(MEMBERSHIP_KEY),
        isVotingMember: () => this.ownMembership.isVotingMember,
        onFatal: this.#onFatal,
      },
      membership,
    );
  }

  #makeUpgrade({ format }: DurableState): UpgradeFinalizer {
    return new UpgradeFinalizer({
      self: this.#self,
      log: this.env.log,
      transport: this.transport,
      membership: this.membership,
      version: this.version,
      format,
      isHeld: !this.config.settings.autoFinalize,
      isVotingMember: () => this.ownMembership.isVotingMember,
      commit: () => this.ownMembership.commitVersion(RELEASE_VERSION),
      onFatal: this.#onFatal,
    });
  }

  #makeGossip(): Gossip {
    const { env, hlc, transport } = this;
    const { gossipNeighbors = NEIGHBORS_MAX, shortcutsOff } = this.config.settings;
    const peers = (): readonly NodeId[] => this.membership.peers;
    const gossip = new Gossip({
      env,
      self: this.#self,
      hlc,
      peers,
      neighborsMax: shortcutsWithout(shortcutsOff).gossip ? gossipNeighbors : Infinity,
    });
    transport.monitor.overlay = new Overlay({
      env,
      self: this.#self,
      transport,
      gossip,
      peers,
      accepts: (peer) => this.ownMembership.accepts(peer),
    });
    return gossip;
  }

  #applyMembership(membership: MembershipRecord): void {
    const { acceptors } = membership;
    this.ports.network.setPeers?.(membership);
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
      upgrade: this.upgrade,
    });
  }

  #makeChanges(): RangeChanges {
    const { transport, store, admin } = this;
    return new RangeChanges({
      env: this.env,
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
    const { env } = this.ports;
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
      env: this.env,
      self: this.#self,
      transport: this.transport,
      gossip: this.gossip,
      peers: () => this.membership.peers,
      space: () => this.ports.usage().disk,
      unflushedBytes: () => this.mvcc.unflushed().bytes,
      isFreeing: (roomBytes) => this.space.reclaimer.isFreeing(roomBytes),
      voterSets: () => Array.from(this.store.groups(), ({ state }) => state.descriptor.replicas),
      onFull: () => this.#fitness.check(),
    });
  }

  #makeSpace(): ClusterSpace {
    return new ClusterSpace({
      env: this.env,
      self: this.#self,
      transport: this.transport,
      gossip: this.gossip,
      peers: () => this.membership.peers,
      store: this.store,
      mvcc: this.mvcc,
      log: this.raftLog,
      disk: this.disks,
      kv: this.kv,
      feedRetentionMs: this.config.settings.feedRetentionMs,
      onFatal: this.#onFatal,
    });
  }

  #makeTransfers(): SnapshotTransfer {
    return new SnapshotTransfer({
      env: this.env,
      self: this.#self,
      transport: this.transport,
      mvcc: this.mvcc,
      store: () => this.store,
      hasDiskSpace: () => takesReplicas(this.ports.usage().disk),
      disk: this.disks,
    });
  }

  #makeClockRecorder(): ClockRecorder {
    return new ClockRecorder({
      env: this.env,
      hlc: this.hlc,
      guard: this.#guard,
      kv: this.kv,
      maxAheadMs: this.config.settings.maxClockAheadMs,
      isPartitioned: () => this.isPartitioned,
      onFatal: this.#onFatal,
    });
  }

  #makeStore(ceiling: ClockCeiling, recovered: Map<RangeId, GroupLog>): Store {
    const { transport } = this;
    const { settings } = this.config;
    const env = this.env;
    const snapshots = this.#transfers;
    const store = new Store(
      {
        env,
        ceiling,
        recovered,
        mvcc: this.mvcc,
        log: this.raftLog,
        transport,
        gossip: this.gossip,
        accepts: (peer) => this.ownMembership.accepts(peer),
        senderOf: (node) => transport.senders.of(node),
        sendRaft: (to, range, bytes) => transport.sendRaft(to, range, bytes),
        sendSnapshot: (group, to) => snapshots.send(group, to),
        requestSnapshot: (range, leader) => snapshots.request(range, leader),
        locate: (keys) => this.#locator.locate(keys),
        successorOf: (group, able) =>
          this.placement.leaders.successorOf(
            group,
            able.filter((peer) => this.#hasWorkingDisk(peer)),
          ),
        isVotingMember: () => this.ownMembership.isVotingMember,
        disk: this.disks,
        onFatal: this.#onFatal,
      },
      {
        self: this.#self,
        env,
        hlc: this.hlc,
        clock: this.clock,
        relays: this.#relays,
        mvcc: this.mvcc,
        settings: {
          leaseMs: leaseMsOf(settings),
          shortcuts: shortcutsWithout(settings.shortcutsOff),
          readLeaseAfterMs: settings.readLeaseAfterMs,
        },
        version: this.version,
        ages: new VersionAges(settings.retentionMs, settings.historyMs),
        suspendWatch: new SuspendDetector(env.clock, SUSPEND_TOLERANCE_MS),
        takeCensus: (gateway, range, txnIds) => {
          if (this.#isUp(gateway)) this.#gateway.census.sendCensus(gateway, range, txnIds);
          else this.store.group(range)?.replica.releaseLocksOf(gateway);
        },
        announcePrepare: (attemptId, ts) => this.#gateway.notices.announce(attemptId, ts),
        snapshotFloor: () => this.#floor.lowest(),
        protectedFrom: (range) => this.space.follower.limitOf(range),
        isDiskNearlyFull: ({ replicas }) => this.disks.isNearlyFullIn(replicas),
        runProgram: (program, txn) => this.kv.runProgram(program, txn),
        claimMemory: new ClaimMemory(this.#txnRoom),
        releases: new RecentReleases(this.hlc),
        decodeFilter: (bytes, budget) =>
          this.kv.decodeFilter(bytes, budget, (value) => readWithoutWaiting(this.mvcc, value)),
        recover: (attemptId, anchor, span) =>
          void this.#gateway.recovery.recoverAt(attemptId, anchor, span),
      },
      {
        ...raftOptionsOf(settings),
        quietAfterMs: settings.quietAfterMs,
        tailsBytesMax: settings.raftTailsBytes,
        preferredLeader: this.ports.preferredLeader,
      },
    );
    transport.onRaft((from, range, bytes) => {
      if (this.ownMembership.accepts(from)) store.onRaftMessage(from, range, bytes);
    });
    const handle = (request: RangeRequest, context: CallContext): MaybePromise<RangeReply> => {
      const cancellation = waitsForLocks(request) ? context.cancellation() : undefined;
      return store.answer(request, cancellation, context.from);
    };
    const urgencyOf = shortcutsWithout(settings.shortcutsOff)['batched-decisions']
      ? urgencyOfReply
      : undefined;
    transport.register(MESSAGES.range, handle, urgencyOf);
    transport.register(MESSAGES.readBatch, (batch, context) =>
      run(answerReadBatch(store, env, batch, context)),
    );
    transport.register(MESSAGES.tracedRange, (request, context) => {
      const cancellation = waitsForLocks(request) ? context.cancellation() : undefined;
      return handleTraced(
        { store, clock: env.clock, transport },
        request,
        cancellation,
        context.from,
      );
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
      env: this.env,
      settings: this.config.settings,
      hlc,
      clock,
      relays: this.#relays,
      transport,
      gossip: this.gossip,
      membership,
      version: this.version,
      store,
      mvcc: this.mvcc,
      scratch: this.ports.scratch,
      txnRoom: this.#txnRoom,
      locator: this.#locator,
      majority: this.#majority,
      snapshots: this.#snapshots,
      closedTimes: this.#closedTimes,
      nodeInfo: (node) => this.#nodeInfo(node),
      accepts: (peer) => this.ownMembership.accepts(peer),
      disks: this.disks,
      witnessStorage: witnessStorageOf(this.#self, this.ownMembership, clock),
      whole: () => ({ placement: this.placement, space: this.space, clocks: this.clocks }),
    });
  }

  #makePlacement(): Placement {
    const { transport, store, kv, membership, admin, changes } = this;
    return new Placement({
      env: this.env,
      self: this.#self,
      settings: this.config.settings,
      transport,
      gossip: this.gossip,
      store,
      kv,
      membership,
      admin,
      changes,
      disk: () => this.ports.usage().disk,
      wholeSpans: () => this.space.follower.spans(),
      onFatal: this.#onFatal,
      localityOf: (node) => this.ownMembership.localityOf(node),
      isFit: (peer) =>
        transport.isAsConnected(peer) &&
        !this.#guard.isTooFarAhead(peer) &&
        this.#hasWorkingDisk(peer),
      distances: new Distances({
        transport,
        gossip: this.gossip,
        echo: this.echo,
        self: this.#self,
        hosts: () => new Map(this.membership.current.nodes.map(({ id, host }) => [id, host])),
      }),
    });
  }

  #hasWorkingDisk(peer: NodeId): boolean {
    return !this.diskStalls.isHungAt(peer) && !this.disks.isFullAt(peer);
  }

  #nodeInfo(nodeId: NodeId): NodeInfo {
    return { nodeId, isUp: this.#isUp(nodeId), locality: this.ownMembership.localityOf(nodeId) };
  }

  #isUp(node: NodeId): boolean {
    return node === this.#self || this.transport.isUp(node);
  }

  /** Admits a new node to the cluster. Throws `MembershipError` or `KvError`. */
  async join(address: NodeAddress): Promise<Admission> {
    if (!this.ownMembership.isVotingMember)
      throw new KvError('unavailable', 'this node is not a voting member yet');
    return { ...(await this.admin.join(address)), founders: this.ownMembership.founders };
  }

  protected async startRanges(): Promise<void> {
    await this.transport.start();
    this.ownMembership.start();
    this.store.start();
    this.disks.start();
    this.#floor.start();
    this.#closedTimes.start();
    this.#gateway.hints.start();
    this.#maintenance.start();
    this.placement.start();
  }

  protected makeOutageDetector(): OutageDetector {
    return new OutageDetector({
      env: this.env,
      majority: this.#majority,
      clock: this.clock,
      store: this.store,
      gateway: this.#gateway,
      diskStalls: this.diskStalls,
      disks: this.disks,
      self: this.#self,
      isUp: (node) => this.#isUp(node),
    });
  }

  /** Runs the periodic checks of the parts. */
  protected poll(): void {
    this.raftLog.sealIfIdle().catch(this.#onFatal);
    this.diskStalls.check();
    this.#fitness.check();
    this.clocks.poll();
    this.upgrade.poll();
    this.disks.forgetSilent();
    this.space.reclaimer.poll();
    this.space.orphans.poll();
    this.space.monitor.poll();
  }

  /** `stopClients` runs after the background work has been told to stop, while the node can still commit. */
  protected async stopRanges(stopClients: () => Promise<void>): Promise<void> {
    this.ownMembership.stop();
    this.clocks.stop();
    this.#floor.stop();
    this.#closedTimes.stop();
    this.#gateway.hints.stop();
    this.#maintenance.stop();
    this.placement.stop();
    this.disks.stop();
    this.space.follower.stop();
    this.space.monitor.stop();
    const reclaimed = Promise.all([this.space.reclaimer.stop(), this.space.orphans.stop()]);
    await stopClients();
    await this.#gateway.kv.stopAdvisoryLocks();
    this.#gateway.recovery.sendForgets();
    await this.store.stop();
    await reclaimed;
    await this.transport.stop();
    this.#isClosing = true;
    await this.#gateway.kv.saveWitnessedLocks();
    await this.raftLog.close();
    await this.ports.engine.close();
  }

  get id(): NodeId {
    return this.#self;
  }

  /** True once the node has been cut off from the majority for a short time. */
  get isPartitioned(): boolean {
    return this.#majority.isPartitioned;
  }

  /**
   * Reports a fatal error, except while the files are being closed. Work that fails then is interrupted as in a crash,
   * and the next start recovers from that.
   */
  readonly #onFatal = (error: unknown): void => {
    if (!this.#isClosing) this.ports.onFatal(error);
    else
      this.env.log.warn({ error: String(error) }, 'node: shutdown interrupted a background task');
  };

  /** Starts measuring round-trip times to the peers. The results appear in a later `status`. */
  measurePeers(): void {
    this.echo.measure();
  }
}
