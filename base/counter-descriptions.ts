/**
 * Describes every counter of `GET /status`, by topic. The texts are the `# HELP` lines of `GET /metrics` and the rows
 * of docs/reference/metrics.md. They name no unit of time, because `/status` reports milliseconds and `/metrics`
 * reports seconds.
 */
export const COUNTER_DESCRIPTIONS = {
  'Raft log': {
    logSyncs: 'Durable writes to the Raft log, with O_DSYNC or fdatasync.',
    logSyncMs: 'Total time that durable writes to the Raft log took.',
    logStallMs: 'Time for which the current write to the Raft log has been waiting for the disk.',
    logBytes: 'Bytes written to the Raft log.',
    logEntries: 'Entries written to the Raft log.',
    logBatches:
      'Flushes of the Raft log. Each is one write and one sync, except at the end of a file.',
  },
  'Raft replication': {
    raftProposed: 'Entries that this node appended to a log as leader.',
    raftCommitted: 'Entries that this node committed as leader.',
    raftAppends: 'Append messages with entries that this node sent, each to one follower.',
    raftAppendEntries: 'Entries in the append messages sent.',
    raftAppendBytes: 'Bytes in the append messages sent.',
    raftInflightNow: 'Append messages that are sent and not yet acknowledged.',
    raftInflightSum:
      'Sum, over all append messages, of the number in flight to that follower, including the new one.',
    raftInflightMax: 'Highest number of append messages in flight to one follower.',
    raftHeartbeats: 'Raft heartbeats that this node sent as leader.',
    raftElections:
      'Elections that this node won after a range had lost its leader. Leadership transfers and first elections do not count.',
  },
  'Traffic between nodes': {
    netFramesSent: 'Frames sent to other nodes. Each frame is one write to a socket.',
    netFramesReceived: 'Frames received from other nodes.',
    netMessagesSent: 'Messages sent to other nodes. A frame carries one or more.',
    netMessagesReceived: 'Messages received from other nodes.',
    netBytesSent: 'Bytes sent to other nodes.',
    netBytesReceived: 'Bytes received from other nodes.',
    netFramesRelayed: 'Frames that this node has forwarded between two nodes whose link is broken.',
    netLinksTimedOut: 'Connections to peers that this node has closed because they were silent.',
    netPeersSuspected:
      'Silent gossip neighbors that this node has reported, in a cluster of eight or more nodes.',
    clockGapMs: "Time by which the cluster's clock is ahead of the median wall clock of the nodes.",
    clockRounds:
      'Rounds of the quorum clock that this node started. Concurrent requests share a round.',
  },
  'Admission control': {
    sqlRequestsQueued:
      'Requests of SQL and etcd clients that waited for their turn, in a burst or an overload.',
    sqlRequestsQueuedNow: 'Requests of SQL and etcd clients that are waiting for their turn.',
    sqlQueueMs: 'Total time that requests of SQL and etcd clients waited for their turn.',
    bulkWritesQueued: 'Bulk writes that waited at this gateway behind other bulk writes.',
    bulkWritesRejected: 'Bulk writes that failed with `53000`, because they had waited too long.',
    bulkWritesPaced:
      'Bulk writes that this node delayed as leader, so that replicas could keep up.',
    bulkPaceMs: 'Total time for which this node delayed bulk writes as leader.',
    memtableWaits: 'Commits that waited at this node because its memtable was full.',
    raftAppendsIgnored: 'Append messages that this node ignored because it had no room for them.',
    netFramesDropped: 'Frames that were dropped because the queue for another node was full.',
  },
  'Emulated latency': {
    delayedFrames: 'Received frames that `--rtt` or the slow motion of a demo delayed.',
    delayedFrameMs: 'Total time by which frames were really delayed.',
    delayedSyncs: 'Durable writes that `--sync-delay` or the slow disk of a demo delayed.',
    delayedSyncMs: 'Total time by which durable writes were really delayed.',
  },
  'Requests to ranges': {
    rangeReadsLocal:
      'Point reads, scans and read validations that this gateway sent to a leader on this node.',
    rangeReadsRemote:
      'Point reads, scans and read validations that this gateway sent to another node.',
    rangeReadsSettled: 'Follower reads that a replica on this node served.',
    rangeLocksLocal: 'Locking reads that this gateway sent to a leader on this node.',
    rangeLocksRemote: 'Locking reads that this gateway sent to another node.',
    rangePreparesLocal:
      'Prepare requests and row programs that this gateway sent to a leader on this node.',
    rangePreparesRemote:
      'Prepare requests and row programs that this gateway sent to another node.',
    rangeOthersLocal:
      'Other requests, such as resolves and lock releases, that this gateway sent to a leader on this node.',
    rangeOthersRemote:
      'Other requests, such as resolves and lock releases, that this gateway sent to another node.',
    scanSteps: 'Steps of plan fragments that this node ran as leader, for any gateway.',
  },
  Transactions: {
    largeValuesRead: 'Values that this node has read from outside their rows for statements.',
    latestReads: 'Reads that this gateway ran without a transaction.',
    txnsBegun: 'Transactions that this gateway began. Each retry counts.',
    txnsEnded: 'Transactions that ended, with any outcome.',
    txnsOnePhase: 'Transactions that committed in one range, with one log entry.',
    txnsTwoPhase: 'Transactions that committed in several ranges.',
    txnsReadOnly: 'Transactions that committed without writing.',
    readLeaseCommits:
      'Commits that needed no vote from a range, because a read lease covered their reads there.',
    readLeaseCacheHits:
      'Point reads that this gateway answered from the rows that it caches under a read lease.',
    txnsAborted: 'Transactions that ended without a known commit, including rollbacks.',
    txnRetries:
      'Automatic retries after a serialization conflict or deadlock. The client does not see them.',
    txnReplays: 'Replays of transaction blocks that were started after a serialization conflict.',
    txnsReplayed: 'Transaction blocks that committed after a replay.',
    txnsHeldBack:
      'Waits of transactions that run again after a conflict, for the rows of their failed run.',
    statementRestarts:
      'Statements that ran again because their snapshot advanced or the schema changed.',
    locksOptimistic: 'Row locks that a write requested without waiting for the reply.',
    txnsOptimisticFailed: 'Transactions that found such a row locked or changed.',
    changesDeferred: 'Single-row statements that were deferred until the commit.',
    deferralsUndone:
      'Commits that first had to run their deferred statements as ordinary statements.',
    deadlocks: 'Transactions of this gateway that were aborted to break a deadlock.',
    lockWaits: 'Requests that had to wait for a row lock, in ranges that this node leads.',
    sealWaits:
      'Requests that had to wait for the seals of a block, in ranges that this node leads.',
    sealCycles: 'Blocks of this gateway that released their seals to break a cycle of waits.',
    reservationWaits:
      'Reads and writes that had to wait for a reservation, in ranges that this node leads.',
    reservationTimeouts:
      'Waits for a reservation that ended because its holder was idle, or because a read reached its time limit.',
    reservationCycles: 'Waits for a reservation that were ended to break a cycle.',
    lockWaitersNow: 'Requests that are waiting for a row lock, in ranges that this node leads.',
  },
  'Leases and locks of the coord extension': {
    leasesNow: 'Leases in all databases. Every node counts all of them.',
    leaseRenewals: 'Lease renewals that this node has committed.',
    leasesExpired: 'Leases that this node has ended because they were not renewed.',
    leaseCascadeFailures:
      'Attempts to delete the ephemeral rows of leases that failed or took too long. They are repeated.',
    coordLockWaits: 'Calls of coord.lock that had to wait.',
  },
  'Ranges and replicas': {
    rangeSplits: 'Automatic splits of ranges that this node led.',
    rangeMerges: 'Range merges that this node directed as the leader of range 1.',
    rangeMoves: 'Replica changes that this node directed as the leader of range 1.',
    rangeLeaderMoves:
      'Leadership transfers, for balance or before a merge, that this node directed as the leader of range 1.',
    rangesAwakeNow: 'Replicas on this node that are not quiescent.',
    rangesShortNow:
      'Under-replicated ranges that this node leads, plus its replicas of ranges without a live majority.',
    rangesStuckNow: 'Replicas on this node whose range has no live majority.',
    replicasDamaged: 'Replicas on this node that were found damaged.',
    replicasWithoutDataNow:
      'Replicas on this node that are waiting for a Raft snapshot or receiving one.',
  },
  'SQL clients': {
    sqlMessages: 'Protocol messages received from SQL clients.',
    sqlStatements:
      "Statements executed, including retries. Those behind the console's tabs do not count.",
    sqlPlans: 'Plans built. A statement that finds its plan in the cache builds none.',
    sqlIndexMisses: 'Executions that read many rows which a suggested index would have skipped.',
    sqlPipelined:
      'Statements executed in one batch with an earlier pipelined statement of the same client.',
    sqlAnswers: 'Responses sent to SQL clients.',
    sqlAnswerMs: 'Total time from receiving a request to sending its response.',
    sqlAnswersSlow: 'Responses that took more than a tenth of a second.',
    sqlLoginsFailed: 'Connections that were refused with an error before they had a session.',
    sqlUnavailable:
      'Errors 58000 sent to SQL clients, which mean that a range had no reachable leader or quorum.',
    sqlFlushes: 'Writes to the sockets of SQL clients.',
    sqlBytesReceived: 'Bytes received from SQL clients.',
    sqlBytesSent: 'Bytes sent to SQL clients.',
    catalogDescriptorsRead: 'Descriptors that were read to bring the system catalogs up to date.',
    catalogPartsChecked:
      'Times that the rows of one object in one system catalog were checked for changes.',
  },
  'Statements by route': {
    routeLatestRow:
      'Statements on the route "latest row": a read of one row, without a transaction.',
    routeRowAtLeader:
      'Statements on the route "row at its leader": a change of one row, run and committed by its leader.',
    routeRowInOwnTxn:
      'Statements on the route "row in its own transaction": a change of one row, run by the gateway.',
    routeRowInBlock:
      'Statements on the route "row in the block": a read or change of one row in a transaction block.',
    routeRowWithCommit:
      'Statements on the route "row with the commit": a change of one row, deferred until the commit.',
    routeLatestRead:
      'Statements on the route "latest read": one request to one leader, without a transaction.',
    routeImplicitTxn:
      'Statements on the route "implicit transaction": a full plan in autocommit mode.',
    routeBlock: 'Statements on the route "block": a full plan in a transaction block.',
  },
  "etcd's API": {
    etcdCalls: 'Calls through gRPC and the JSON gateway. A stream counts once.',
    etcdCallsFailed: 'Calls that ended with an error, except those that the client cancelled.',
    etcdCallsOpenNow: 'Calls in progress, including streams and lock waits.',
    etcdConnectionsNow: 'Open connections to the etcd port.',
    etcdWatchersNow: 'Open watches. One stream can carry many.',
    etcdWatchEvents: 'Events sent to watches.',
  },
  Storage: {
    diskFullNow: '1 if the disk has no space for new data beside its reserve, otherwise 0.',
    stateStallMs: 'Time for which a read or write of the storage engine has been waiting.',
    memoryTableBytes:
      'Size of the memtables, which hold the changes that are not yet in a checkpoint.',
    diskUsedBytes: 'Size of the Raft log, the stored rows and the scratch files of this node.',
    deadKeysScanned: 'Deleted keys that scans skipped.',
    protectionsLiveNow:
      'Protections that keep old row versions for a backup or a replication slot.',
    protectionsLostNow:
      'Protections that have expired or were given up because a disk was nearly full.',
    protectionAgeMs:
      'Age of the oldest protected timestamp. Absent if there is no live protection.',
    protectionLeftMs:
      'Time until the first protection expires, unless it is advanced. Absent if there is no live protection.',
    versionsCollected: 'Old row versions that MVCC garbage collection deleted.',
    repairsLastDay: 'Automatic repairs of this node after damaged data, in the last 24 hours.',
  },
  Process: {
    cpuUserMs: 'CPU time in user mode, of all threads.',
    cpuSystemMs: 'CPU time in kernel mode, of all threads.',
    gcPauses: 'V8 garbage collection pauses.',
    gcMs: 'Total time of V8 garbage collection pauses.',
    gcMsMax: 'Longest V8 garbage collection pause.',
    gcMinorPauses: 'Pauses to collect the young generation. They are short and frequent.',
    gcMinorMs: 'Total time of pauses to collect the young generation.',
    gcMinorMsMax: 'Longest pause to collect the young generation.',
    gcMajorPauses: 'Pauses to collect the old space.',
    gcMajorMs: 'Total time of pauses to collect the old space.',
    gcMajorMsMax: 'Longest pause to collect the old space.',
    gcForcedMs:
      'Total time of the collections that the node has forced, because its heap was nearly full.',
    loopBusyMs: 'Time in which the event loop was busy.',
    loopLateMs: 'Total delay of a timer that samples the event loop ten times per second.',
    loopLateMsMax: 'Longest delay of the timer that samples the event loop.',
    loopStallMs: 'Total time of the stalls in which a timer was at least half a second late.',
    timeoutStretchNow:
      'Factor by which this node has lengthened its timeouts for peers, after repeated stalls. It is 1 on a healthy node.',
    loopSamples: 'Samples of the event loop delay.',
    logLinesDropped:
      'Lines that could not be written to the diagnostic log, for example because the disk was full.',
    certificatesLeftMs:
      "Time until the first of the node's certificates expires. Absent if the node has none.",
  },
} as const;

type KeysOfEach<T> = T extends unknown ? keyof T : never;
type CounterName = KeysOfEach<(typeof COUNTER_DESCRIPTIONS)[keyof typeof COUNTER_DESCRIPTIONS]>;

/** An object literal that `satisfies` this type has only counters with a description. */
export type DescribedCounters = Partial<Record<CounterName, number>>;

/** A class that implements this type has only counters with a description. */
export type AllDescribed<T> = { [Name in keyof T]: Name extends CounterName ? number : never };

export function descriptionOf(counter: string): string | undefined {
  const topics: readonly Readonly<Record<string, string>>[] = Object.values(COUNTER_DESCRIPTIONS);
  return topics.find((topic) => Object.hasOwn(topic, counter))?.[counter];
}
