/** Assembles the gateway, the part of a node that coordinates its clients' transactions. */
import type { NodeId } from '../../../base/ids.ts';
import type { Env } from '../../../base/env/env.ts';
import type { NodeInfo } from '../../../base/kv/kv-client.ts';
import type { SpaceAdmin } from '../../../base/kv/space-admin.ts';
import type { Hlc } from '../../../cluster/clock/hlc.ts';
import type { QuorumClock } from '../../../cluster/clock/quorum-clock.ts';
import type { RelayedGathers } from '../../../cluster/clock/relayed-gathers.ts';
import { FeedServer } from '../../../cluster/feed/feed-server.ts';
import { ClusterKvClient } from '../../../cluster/gateway/cluster-kv-client.ts';
import { ContentionTracker } from '../../../base/contention/contention-tracker.ts';
import { DeadlockDetector } from '../../../cluster/gateway/locks/deadlock.ts';
import { AdvisoryLockMonitor } from '../../../cluster/gateway/locks/advisory-lock-monitor.ts';
import { LockCensus } from '../../../cluster/gateway/locks/lock-census.ts';
import { HotSpans } from '../../../cluster/gateway/reservations/hot-spans.ts';
import { ReadEvidence } from '../../../cluster/gateway/reservations/read-evidence.ts';
import { PeerQuestions } from '../../../cluster/gateway/peer-questions.ts';
import { LeaderScans } from '../../../cluster/gateway/reads/leader-scans.ts';
import type { OpenSnapshots } from '../../../cluster/gateway/reads/open-snapshots.ts';
import { OpeningRounds } from '../../../cluster/gateway/reads/gateway-rounds.ts';
import { CommitSender } from '../../../cluster/gateway/commit/commit-sender.ts';
import { PrepareNotices } from '../../../cluster/gateway/commit/prepare-notices.ts';
import { Recovery } from '../../../cluster/gateway/commit/recovery.ts';
import { RangeRouter } from '../../../cluster/gateway/routing/range-router.ts';
import { RangeSender } from '../../../cluster/gateway/routing/range-sender.ts';
import { SchemaInvalidations } from '../../../cluster/gateway/schema-invalidations.ts';
import { IdSource } from '../../../cluster/gateway/id-source.ts';
import type { RangeLocator } from '../../../cluster/membership/range-locator.ts';
import type { MembershipManager } from '../../../cluster/membership/membership-manager.ts';
import { isBootstrapVersion } from '../../../cluster/membership/membership-record.ts';
import type { Placement } from '../../../cluster/placement/placement.ts';
import type { DiskMonitor } from '../../../cluster/space/disk-monitor.ts';
import type { ClosedTimestamps } from '../../../cluster/store/closed-timestamps.ts';
import { RangeCloser } from '../../../cluster/store/range-closer.ts';
import type { Gossip } from '../../../cluster/gossip/gossip.ts';
import { RangeHints } from '../../../cluster/gateway/routing/range-hints.ts';
import type { Store } from '../../../cluster/store/store.ts';
import type { MajorityMonitor } from '../../../cluster/transport/majority-monitor.ts';
import type { Transport } from '../../../cluster/transport/transport.ts';
import type { MvccStore } from '../../../storage/mvcc/mvcc-store.ts';
import type { NodeSettings } from './config.ts';
import { txnMemoryOf, txnReserveOf } from './memory-shares.ts';
import type { NodePorts } from './node-ports.ts';
import type { ClusterVersion } from '../../../cluster/membership/cluster-version.ts';
import type { Shortcuts } from '../../../base/shortcuts.ts';
import { shortcutsWithout } from '../../../base/shortcuts.ts';
import { ReadLeases } from '../../../cluster/gateway/reads/read-leases.ts';
import type { WitnessStorage } from '../../../cluster/gateway/locks/witness-storage.ts';
import { ParentLocks } from '../../../cluster/gateway/locks/parent-locks.ts';
import { BulkWindow } from '../../../cluster/gateway/commit/bulk-window.ts';
import { handleTraced } from '../../../cluster/store/traced-requests.ts';
import type { ClockRecorder } from '../../../cluster/clock/clock-recorder.ts';

interface GatewayParts {
  readonly self: NodeId;
  readonly env: Env;
  readonly settings: NodeSettings;
  readonly hlc: Hlc;
  readonly clock: QuorumClock;
  readonly relays: RelayedGathers;
  readonly transport: Transport;
  readonly gossip: Gossip;
  readonly membership: MembershipManager;
  readonly version: ClusterVersion;
  readonly store: Store;
  readonly mvcc: MvccStore;
  /** The free part of `txnBytes`, which the gateway shares with the node's leaders. */
  readonly txnRoom: { freeBytes: number };
  readonly scratch: NodePorts['scratch'];
  readonly locator: RangeLocator;
  readonly majority: MajorityMonitor;
  readonly snapshots: OpenSnapshots;
  readonly closedTimes: ClosedTimestamps;
  readonly nodeInfo: (node: NodeId) => NodeInfo;
  /** Returns whether this node accepts Raft and clock messages from the peer. */
  readonly accepts: (peer: NodeId) => boolean;
  readonly disks: DiskMonitor;
  readonly witnessStorage: WitnessStorage;
  /**
   * Returns the cluster-wide services. It is a function because they depend on the gateway and are created after it.
   */
  readonly whole: () => {
    readonly placement: Placement;
    readonly space: SpaceAdmin;
    readonly clocks: ClockRecorder;
  };
}

export interface Gateway {
  readonly kv: ClusterKvClient;
  readonly router: RangeRouter;
  /** Range leaders use `recovery` to resolve abandoned prepare records, and `census` to find abandoned locks. */
  readonly recovery: Recovery;
  readonly census: LockCensus;
  readonly notices: PrepareNotices;
  readonly hints: RangeHints;
}

export function makeGateway(parts: GatewayParts): Gateway {
  const { self, env, settings, hlc, clock, transport, membership, store } = parts;
  const shortcuts = shortcutsWithout(settings.shortcutsOff);
  const sender = new RangeSender(env, self, {
    local: store,
    handleTraced: (request, cancellation) =>
      handleTraced({ store, clock: env.clock, transport }, request, cancellation),
    transport,
  });
  const router = makeRouter(parts, sender);
  const recovery = new Recovery(env, router, clock, shortcuts['batched-decisions']);
  const contention = new ContentionTracker(env, settings);
  const census = new LockCensus({ self, sender, router, transport });
  const notices = new PrepareNotices({ self, scheduler: env.scheduler, transport, clock });
  const peers = (): readonly NodeId[] => membership.peers;
  const ids = new IdSource(self, hlc);
  const lockPorts = { env, self, router, transport, census, peers, ids };
  const questions = new PeerQuestions(transport, peers);
  const services = {
    self,
    env,
    shortcuts,
    usesLeases: settings.usesLeases,
    hlc,
    clock,
    router,
    readLeases: new ReadLeases({
      self,
      // The cache is part of the old space.
      rowBytesMax: shortcuts['leased-rows'] ? settings.oldSpaceBytes / 32 : 0,
      env,
      hlc,
      router,
      isEnabled: shortcuts['read-leases'],
    }),
    commits: new CommitSender({
      self,
      env,
      router,
      clock,
      relays: parts.relays,
      shortcuts,
      logOf: (range) => store.group(range),
    }),
    notices,
    recovery,
    census,
    deadlocks: new DeadlockDetector(lockPorts),
    parentLocks: new ParentLocks(lockPorts),
    advisoryLocks: new AdvisoryLockMonitor({ env, self, clock, transport }),
    witnessStorage: parts.witnessStorage,
    ids,
    writeRoom: {
      memoryBytes: txnMemoryOf(settings),
      shared: parts.txnRoom,
      reservedBytes: txnReserveOf(settings),
      scratch: parts.scratch,
    },
    disks: parts.disks,
    contention,
    readEvidence: new ReadEvidence(),
    hotSpans: new HotSpans(questions, env.clock),
    bulkWindow: new BulkWindow(env),
    snapshots: parts.snapshots,
    replicas: store,
    openingRounds: makeOpeningRounds(parts, router, shortcuts, contention),
    versions: parts.mvcc,
    closedTimes: parts.closedTimes,
    schemaInvalidations: new SchemaInvalidations(
      transport,
      peers,
      () => hlc.read(),
      (): ClusterKvClient => kv,
    ),
    transport,
    peers,
    leaderScans: new LeaderScans(env, transport),
    feeds: { env, self, transport, scratch: parts.scratch },
    version: parts.version,
    questions,
    nodes: () => membership.current.nodes.map(({ id }) => parts.nodeInfo(id)),
  };
  new FeedServer({
    env,
    store,
    mvcc: parts.mvcc,
    closedTs: (range) => parts.closedTimes.of(range),
    isUp: (node) => parts.nodeInfo(node).isUp,
  }).serve(transport);
  const hints = new RangeHints({
    env,
    self,
    gossip: parts.gossip,
    store,
    transport,
    router,
    isNeeded: () => !isBootstrapVersion(membership.current),
    isUsed: services.shortcuts.gossip,
  });
  const kv: ClusterKvClient = new ClusterKvClient(services, parts.whole);
  return { kv, router, recovery, census, notices, hints };
}

function makeOpeningRounds(
  parts: GatewayParts,
  router: RangeRouter,
  shortcuts: Shortcuts,
  contention: ContentionTracker,
): OpeningRounds {
  const { self, env, hlc, clock, transport, store, accepts } = parts;
  const closer = new RangeCloser(
    { self, hlc, scheduler: env.scheduler, clock, store, accepts, contention },
    transport,
  );
  return new OpeningRounds({
    self,
    env,
    hlc,
    clock,
    transport,
    router,
    closer,
    contention,
    shortcuts,
  });
}

function makeRouter(parts: GatewayParts, sender: RangeSender): RangeRouter {
  const { env, transport, membership, locator, majority, gossip } = parts;
  const members = membership.current.nodes.map(({ id }) => id);
  const router: RangeRouter = new RangeRouter(env, sender, members, {
    isPartitioned: () => majority.isPartitioned,
    disks: parts.disks,
    // While the initial membership is in effect, every node has a replica of every range, so no lookup is needed.
    locate: async (key) => {
      if (isBootstrapVersion(membership.current)) return undefined;
      // In a large cluster, the cached replicas suffice. If they are all stale, gossip brings the newer descriptor.
      const cached = router.find(key);
      if (gossip.isSparse && cached.generation > 0) return locator.locateFrom(key, cached);
      return (await locator.locate([key]))[0];
    },
    within: async (span) => (isBootstrapVersion(membership.current) ? [] : locator.within(span)),
  });
  transport.onPeerChange((peer, isUp) => {
    if (!isUp) router.forgetLeader(peer);
  });
  return router;
}
