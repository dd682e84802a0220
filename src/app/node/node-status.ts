/** Builds the response to `GET /status` from the state of the node's components. */
import type {
  BackupStatus,
  MemoryStatus,
  NetworkStatus,
  NodeStatus,
  PeerStatus,
  ProcessUsage,
  RangeStatus,
  ReplicationLag,
} from '../admin/status.ts';
import type { MonitoredJob } from '../backup/job-monitor.ts';
import type { ClientStatistics } from '../pgwire/client-statistics.ts';
import type { DescribedCounters } from '../../../base/counter-descriptions.ts';
import { nodeId } from '../../../base/ids.ts';
import { formatKey } from '../../../base/span.ts';
import type { Env } from '../../../base/env/env.ts';
import type { QuorumClock } from '../../../cluster/clock/quorum-clock.ts';
import type { ReplicaReport } from '../../../cluster/protocol/bodies/placement.ts';
import type { ProtectionStatus } from '../../../cluster/space/protections/protection-monitor.ts';
import type { RaftGroup } from '../../../cluster/store/raft-group.ts';
import type { Store } from '../../../cluster/store/store.ts';
import type { PeerEcho } from '../../../cluster/transport/peer-echo.ts';
import type { Transport } from '../../../cluster/transport/transport.ts';
import type { MvccStore } from '../../../storage/mvcc/mvcc-store.ts';
import type { RaftLogStore } from '../../../storage/raftlog/raft-log-store.ts';
import type { NodeConfig } from './config.ts';
import type { Membership } from './membership.ts';
import type { MemoryShares } from './memory-shares.ts';
import { DEFAULT_MEMORY_BYTES, sharesOf } from './memory-shares.ts';
import { withoutValues } from '../../../base/kv/keyspace.ts';
import { PACKAGE_VERSION, RELEASE_VERSION } from '../../../base/version.ts';

export interface NodeParts {
  readonly config: NodeConfig;
  readonly clusterVersion: number;
  readonly hasStarted: boolean;
  readonly whyNotReady: string | undefined;
  readonly storedFormat: number;
  readonly waitsFor: string | undefined;
  readonly sqlPort: number;
  readonly clientCount: number;
  readonly clients: ClientStatistics;
  readonly usage: ProcessUsage;
  readonly network: NetworkStatus;
  readonly env: Env;
  readonly clock: QuorumClock;
  readonly diskStallMs: number;
  readonly stateStallMs: number;
  readonly diskRoomBytes: number;
  readonly clockGapMs: number;
  readonly store: Store;
  readonly transport: Transport;
  /** Placement's explanation for each replica, in the order of `store.groups()`. */
  readonly explained: readonly ReplicaReport[];
  readonly protections: ProtectionStatus;
  readonly backups: readonly MonitoredJob[] | undefined;
  readonly subscriptions: NodeStatus['subscriptions'];
  readonly transactions: NodeStatus['transactions'];
  readonly echo: PeerEcho;
  readonly membership: Membership;
  readonly log: RaftLogStore;
  readonly mvcc: MvccStore;
}

export function statusOf(node: NodeParts): NodeStatus {
  const { config, usage, network } = node;
  const own = config.members.find(({ id }) => id === config.nodeId);
  return {
    nodeId: config.nodeId,
    clusterId: config.clusterId,
    version: RELEASE_VERSION,
    packageVersion: PACKAGE_VERSION,
    clusterVersion: node.clusterVersion,
    hasStarted: node.hasStarted,
    isReady: node.whyNotReady === undefined,
    whyNotReady: node.whyNotReady,
    storedFormat: node.storedFormat,
    autoFinalize: config.settings.autoFinalize,
    waitsFor: node.waitsFor,
    warnings: [...network.warnings, ...node.store.damaged.warnings, ...node.protections.warnings],
    certificatesExpireMs: network.certificatesExpireMs,
    host: own?.host ?? config.host,
    locality: config.settings.locality,
    peers: config.members.filter((each) => each !== own).map((each) => peerStatus(each, node)),
    sqlPort: node.sqlPort,
    etcdPort: config.etcdPort,
    clientCount: node.clientCount,
    clientsMax: config.settings.connectionsMax,
    uptimeMs: usage.uptimeMs,
    rssBytes: usage.rssBytes,
    gcLongest: usage.gcLongest,
    disk: usage.disk,
    dataDir: usage.dataDir,
    memory: memoryStatus(config.settings, usage),
    ranges: [...node.store.groups()].map((group, i) => rangeStatus(group, node.explained[i]?.why)),
    backups: node.backups?.filter(({ kind }) => kind !== 'restore').map(backupStatus),
    subscriptions: node.subscriptions,
    transactions: node.transactions,
    blockers: [...node.store.groups()].flatMap(
      ({ replica }) => replica.leaderState?.recentBlockers.report() ?? [],
    ),
    counters: countersOf(node),
    histograms: {
      responses: [...node.clients.responseTimes.counts],
      syncs: [...node.log.syncTimes.counts],
    },
    errors: { ...node.clients.errorCounts },
    replicationLag: replicationLagOf(node),
  };
}

function replicationLagOf({ config, store, env }: NodeParts): ReplicationLag[] {
  const nowMs = env.clock.monotonicMs();
  const totals = new Map<number, ReplicationLag>();
  for (const { raft, appendTimes } of store.groups()) {
    if (!raft.isLeader || appendTimes === undefined) continue;
    for (const lag of appendTimes.lagsOf(raft, nodeId(config.nodeId), nowMs)) {
      const { entries = 0, ms = 0 } = totals.get(lag.nodeId) ?? {};
      totals.set(lag.nodeId, {
        nodeId: lag.nodeId,
        entries: entries + lag.entries,
        ms: Math.max(ms, Math.round(lag.ms)),
      });
    }
  }
  return [...totals.values()];
}

function peerStatus(
  { id, host }: { readonly id: number; readonly host: string },
  { transport, echo, membership }: NodeParts,
): PeerStatus {
  const peer = nodeId(id);
  const isUp = transport.isUp(peer);
  const locality = membership.localityOf(peer);
  const via = transport.viaOf(peer);
  return { nodeId: id, host, isUp, via, locality, ...(isUp ? echo.distanceTo(peer) : {}) };
}

function rangeStatus({ state, raft }: RaftGroup, why: string | undefined): RangeStatus {
  return {
    rangeId: state.rangeId,
    generation: state.descriptor.generation,
    start: formatKey(withoutValues(state.descriptor.start)),
    end: formatKey(withoutValues(state.descriptor.end)),
    voters: state.descriptor.replicas,
    isLeader: raft.isLeader,
    term: raft.term,
    appliedIndex: state.appliedIndex,
    commitIndex: raft.commitIndex,
    lastIndex: raft.lastIndex,
    why,
  };
}

function backupStatus(job: MonitoredJob): BackupStatus {
  const { location, kind, state, problem, restorableAgeMs, feedLagMs } = job;
  return { location, kind, state, problem, restorableAgeMs, feedLagMs };
}

function countersOf(node: NodeParts): Readonly<Record<string, number>> {
  const { env, usage, network } = node;
  const { txnsEnded, txnsOnePhase, txnsTwoPhase, txnsReadOnly } = env.counters;
  const log = node.log.stats();
  const { certificatesExpireMs: expireMs } = network;
  const leftMs = expireMs === undefined ? undefined : Math.round(expireMs - env.clock.wallMs());
  return {
    logSyncs: log.syncs,
    logSyncMs: log.syncMs,
    logStallMs: Math.round(node.diskStallMs),
    logBytes: log.bytes,
    logEntries: log.entries,
    logBatches: log.batches,
    clockRounds: node.clock.roundsTotal,
    clockGapMs: Math.round(node.clockGapMs),
    deadKeysScanned: node.mvcc.deadKeysScanned,
    versionsCollected: node.store.checkpoints.versionsCollected,
    stateStallMs: Math.round(node.stateStallMs),
    diskFullNow: Number(node.diskRoomBytes <= 0),
    memoryTableBytes: node.mvcc.memoryBytes(),
    raftInflightNow: inflightOf(node.store),
    lockWaitersNow: lockWaitersOf(node.store),
    timeoutStretchNow: node.env.responsive.stretch,
    rangesAwakeNow: node.store.quiet.awakeCount,
    rangesShortNow: node.explained.filter(({ isShort }) => isShort).length,
    rangesStuckNow: node.explained.filter(({ hasMajority }) => !hasMajority).length,
    replicasWithoutDataNow: [...node.store.quiet.awake()].filter(({ hasData }) => !hasData).length,
    txnsAborted: txnsEnded - txnsOnePhase - txnsTwoPhase - txnsReadOnly,
    ...Object.fromEntries(Object.entries(env.counters)),
    ...node.protections.counters,
    ...usage.counters,
    ...(leftMs === undefined ? {} : ({ certificatesLeftMs: leftMs } satisfies DescribedCounters)),
  } satisfies DescribedCounters;
}

function memoryStatus(
  settings: NodeConfig['settings'],
  { heapUsedBytes, heapLimitBytes, externalBytes }: ProcessUsage,
): MemoryStatus {
  const names = Object.keys(sharesOf(DEFAULT_MEMORY_BYTES)) as (keyof MemoryShares)[];
  const shares = Object.fromEntries(names.map((name) => [name, settings[name]]));
  const budgetBytes = settings.memoryBytes ?? settings.containerBytes ?? DEFAULT_MEMORY_BYTES;
  return { budgetBytes, shares, heapUsedBytes, heapLimitBytes, externalBytes };
}

function lockWaitersOf(store: Store): number {
  let count = 0;
  for (const { replica } of store.quiet.awake())
    count += replica.leaderState?.locks.waitingCount ?? 0;
  return count;
}

/** Counts the Raft appends that this node's ranges currently have in flight. */
function inflightOf(store: Store): number {
  let count = 0;
  for (const { raft } of store.quiet.awake()) {
    for (const { inflightCount } of raft.status().peers) count += inflightCount;
  }
  return count;
}
