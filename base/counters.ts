/**
 * A node's metrics since its process started. Each node has one instance in `Env`, and the field names appear in `GET
 * /status`. They are plain numbers, so counting costs one addition. No behavior depends on them.
 *
 * A field whose name ends in `Max` is the highest value seen, and one that ends in `Now` is a current value. All others
 * only increase, so the difference of two readings covers the time between them. `counter-descriptions.ts` describes
 * each counter.
 */
import type { AllDescribed } from './counter-descriptions.ts';

export class Counters implements AllDescribed<Counters> {
  raftProposed = 0;
  raftCommitted = 0;
  raftAppends = 0;
  raftAppendEntries = 0;
  raftAppendBytes = 0;
  raftInflightSum = 0;
  raftInflightMax = 0;
  raftHeartbeats = 0;
  raftElections = 0;

  netFramesSent = 0;
  netFramesReceived = 0;
  netMessagesSent = 0;
  netMessagesReceived = 0;
  netBytesSent = 0;
  netBytesReceived = 0;
  netPeersSuspected = 0;
  netFramesRelayed = 0;
  netLinksTimedOut = 0;

  rangeReadsLocal = 0;
  rangeReadsRemote = 0;
  rangeReadsSettled = 0;
  scanSteps = 0;
  rangeLocksLocal = 0;
  rangeLocksRemote = 0;
  rangePreparesLocal = 0;
  rangePreparesRemote = 0;
  rangeOthersLocal = 0;
  rangeOthersRemote = 0;

  txnsBegun = 0;
  txnsEnded = 0;
  txnsOnePhase = 0;
  txnsTwoPhase = 0;
  txnsReadOnly = 0;
  latestReads = 0;
  largeValuesRead = 0;
  txnRetries = 0;
  readLeaseCommits = 0;
  readLeaseCacheHits = 0;
  txnReplays = 0;
  txnsReplayed = 0;
  statementRestarts = 0;
  deadlocks = 0;
  changesDeferred = 0;
  locksOptimistic = 0;
  txnsOptimisticFailed = 0;
  deferralsUndone = 0;
  txnsHeldBack = 0;

  sqlRequestsQueued = 0;
  sqlRequestsQueuedNow = 0;
  sqlQueueMs = 0;
  bulkWritesQueued = 0;
  bulkWritesRejected = 0;
  bulkWritesPaced = 0;
  bulkPaceMs = 0;
  memtableWaits = 0;
  raftAppendsIgnored = 0;
  netFramesDropped = 0;

  lockWaits = 0;
  sealWaits = 0;
  sealCycles = 0;
  reservationWaits = 0;
  reservationTimeouts = 0;
  reservationCycles = 0;

  rangeSplits = 0;
  rangeMerges = 0;
  rangeMoves = 0;
  rangeLeaderMoves = 0;

  replicasDamaged = 0;

  sqlMessages = 0;
  sqlStatements = 0;
  sqlPlans = 0;
  sqlIndexMisses = 0;
  sqlPipelined = 0;
  routeLatestRow = 0;
  routeRowAtLeader = 0;
  routeRowInOwnTxn = 0;
  routeRowInBlock = 0;
  routeRowWithCommit = 0;
  routeLatestRead = 0;
  routeImplicitTxn = 0;
  routeBlock = 0;
  sqlAnswers = 0;
  sqlAnswerMs = 0;
  sqlAnswersSlow = 0;
  sqlLoginsFailed = 0;
  sqlUnavailable = 0;
  sqlFlushes = 0;
  sqlBytesReceived = 0;
  sqlBytesSent = 0;
  catalogDescriptorsRead = 0;
  catalogPartsChecked = 0;

  leasesNow = 0;
  leaseRenewals = 0;
  leasesExpired = 0;
  leaseCascadeFailures = 0;
  coordLockWaits = 0;

  etcdCalls = 0;
  etcdCallsFailed = 0;
  etcdCallsOpenNow = 0;
  etcdConnectionsNow = 0;
  etcdWatchersNow = 0;
  etcdWatchEvents = 0;

  logLinesDropped = 0;

  loopStallMs = 0;

  delayedFrames = 0;
  delayedFrameMs = 0;
  delayedSyncs = 0;
  delayedSyncMs = 0;
}
