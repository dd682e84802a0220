/**
 * Declares the calls and casts between the nodes of a cluster. The manual's table of messages is generated from it.
 * The console and the SQL layer declare their own, and Raft messages have their own framing.
 *
 * Bodies travel as MessagePack unless they have a codec, so their field names are part of the wire format. An older
 * release ignores a field that it does not know.
 */
import type { NodeId, RangeId, TxnId } from '../../base/ids.ts';
import type { TableFence } from '../../base/kv/kv-txn.ts';
import type { DroppedSpan, LargeValueFault } from '../../base/kv/space-admin.ts';
import type { Key, Span } from '../../base/span.ts';
import type { MembershipRecord } from '../membership/membership-record.ts';
import type { SurveyRequest, SurveyResponse } from '../placement/survey.ts';
import { call, cast } from '../transport/peer-message.ts';
import type {
  AnnouncedLock,
  AnnouncementList,
  LockAnnouncement,
  LockWithdrawal,
  WitnessReply,
} from './bodies/advisory-locks.ts';
import type { PrepareNotice, Relay, RoundAnswer, RoundRequest } from './bodies/clock-rounds.ts';
import { NOTICES_CODEC, RELAY_CODEC, ROUND_CODEC } from './bodies/clock-rounds.ts';
import type { FeedAnswer, FeedPull } from './bodies/feeds.ts';
import type { GossipPing, Suspicion } from './bodies/gossip.ts';
import { GOSSIP_PING_CODEC } from './bodies/gossip.ts';
import type {
  Announcement,
  CoalescedHeartbeat,
  CoalescedHeartbeatReply,
} from './bodies/heartbeats.ts';
import type {
  CensusBody,
  HolderState,
  ParentLockNotice,
  SealHolderState,
  SealWait,
  Confirmation,
  SentReport,
} from './bodies/locks.ts';
import type {
  MarkAnswer,
  MarkRequest,
  MemberAnnouncement,
  UpgradeRequest,
  UpgradeState,
} from './bodies/members.ts';
import type { OpeningReply, OpeningRequest } from './bodies/opening-rounds.ts';
import { OPENING_REPLY_CODEC, OPENING_REQUEST_CODEC } from './bodies/opening-rounds.ts';
import type {
  ChangeRequest,
  LeaderTransfer,
  LocatedReplica,
  MeasuredPart,
  MeasureRequest,
  ReplicaReport,
  ReportRequest,
  SpaceReport,
} from './bodies/placement.ts';
import type { ScanStep, StepAnswer } from './bodies/scans.ts';
import type {
  SnapshotAddress,
  SnapshotAnswer,
  SnapshotBegin,
  SnapshotChunk,
  SnapshotRequest,
  SnapshotStaged,
} from './bodies/snapshots.ts';
import { REPLY, REQUEST_BODY, TRACED_REPLY } from './range-codec.ts';
import type { RangeDescriptor } from './range-descriptor.ts';
import type { RangeRequest } from './requests.ts';
import type { RangeReply, TracedReply } from './replies.ts';
import type { ReadBatch } from './bodies/read-batches.ts';
import { BATCH_REPLIES, READ_BATCH } from './bodies/read-batches.ts';
import { SAFE_DEFAULTS_VERSION } from '../../base/version.ts';

/** A scan step may be blocked by an undecided transaction or a stalled node. */
const SCAN_STEP_TIMEOUT_MS = 2000;

export const MESSAGES = {
  range: call<RangeRequest, RangeReply>({
    name: 'range',
    timeoutMs: 8000,
    request: REQUEST_BODY,
    reply: REPLY,
    route: 'gateway to leader',
    purpose: 'Read, lock or commit in a range. The timeout depends on the request.',
  }),
  tracedRange: call<RangeRequest, TracedReply>({
    name: 'range.traced',
    timeoutMs: 8000,
    request: REQUEST_BODY,
    reply: TRACED_REPLY,
    route: 'gateway to leader',
    purpose: "Like `range`, and report the leader's waits and syncs for a trace.",
  }),
  readBatch: call<ReadBatch, readonly RangeReply[]>({
    name: 'range.reads',
    timeoutMs: 1000,
    request: READ_BATCH,
    reply: BATCH_REPLIES,
    route: 'gateway to leaders',
    purpose: "Prefetch many keys and spans from the node's ranges.",
  }),
  openSnapshot: call<OpeningRequest, OpeningReply | undefined>({
    name: 'snapshot.open',
    timeoutMs: 1000,
    request: OPENING_REQUEST_CODEC,
    reply: OPENING_REPLY_CODEC,
    route: 'gateway to leaders and acceptors',
    purpose: 'Gather a snapshot, and close ranges for follower reads.',
  }),
  scanStep: call<ScanStep, StepAnswer | null>({
    name: 'scan.step',
    timeoutMs: SCAN_STEP_TIMEOUT_MS,
    route: 'gateway to leader',
    purpose: 'Run a plan fragment over some rows. The leader may decline.',
  }),
  feedPull: call<FeedPull, FeedAnswer>({
    name: 'feed.pull',
    timeoutMs: 8000,
    route: 'gateway to leaders',
    purpose: 'Fetch the next changes of a feed, and optionally close a timestamp.',
  }),
  clockRound: cast<RoundRequest>({
    name: 'clock.round',
    urgency: 'urgent',
    request: ROUND_CODEC,
    route: 'node to acceptors',
    purpose: 'Read or write the quorum clock.',
  }),
  clockAnswer: cast<RoundAnswer>({
    name: 'clock.answer',
    urgency: 'urgent',
    isUnanswered: true,
    request: ROUND_CODEC,
    route: 'acceptor to node',
    purpose: 'Answer a round of the quorum clock.',
  }),
  clockCrowded: cast<number>({
    name: 'clock.crowded',
    isUnanswered: true,
    urgency: 'idle',
    route: 'acceptor or delegate to node',
    purpose: 'Ask the node to send its rounds to a delegate for some milliseconds.',
  }),
  clockDelegate: cast<RoundRequest>({
    name: 'clock.delegate',
    urgency: 'urgent',
    request: ROUND_CODEC,
    route: 'node to delegate',
    purpose: 'Have a round of the quorum clock run together with those of other nodes.',
  }),
  clockDelegated: cast<RoundAnswer>({
    name: 'clock.delegated',
    urgency: 'urgent',
    isUnanswered: true,
    request: ROUND_CODEC,
    route: 'delegate to node',
    purpose: 'Return the result of that round.',
  }),
  clockRelay: cast<Relay>({
    name: 'clock.relay',
    request: RELAY_CODEC,
    route: 'gateway to acceptors',
    purpose: "Ask for the acceptor's clock to be sent to a leader.",
  }),
  clockRelayed: cast<Relay>({
    name: 'clock.relayed',
    request: RELAY_CODEC,
    route: 'acceptor to leader',
    purpose: 'Deliver that clock.',
  }),
  prepareNotices: cast<readonly PrepareNotice[]>({
    name: 'clock.prepared',
    urgency: 'idle',
    request: NOTICES_CODEC,
    route: 'leader to gateway',
    purpose: 'Announce prepare timestamps, so that they are published during replication.',
  }),

  /* ---------- replication ---------- */

  quietBeat: cast<CoalescedHeartbeat>({
    name: 'quiet.beat',
    route: 'leader to follower',
    purpose:
      'Send one heartbeat for all quiescent ranges. In a large cluster, it carries closed timestamps.',
  }),
  quietAnswer: cast<CoalescedHeartbeatReply>({
    name: 'quiet.answer',
    isUnanswered: true,
    route: 'follower to leader',
    purpose: 'Answer a coalesced heartbeat.',
  }),
  rangesClosed: cast<Announcement>({
    name: 'ranges.closed',
    isUnanswered: true,
    route: 'node to all',
    purpose: 'Announce closed timestamps. In a large cluster, only followers get them.',
  }),
  rangesMissed: cast<true>({
    name: 'ranges.missed',
    route: 'follower to leader',
    purpose: 'Ask for a full announcement of closed timestamps.',
  }),
  snapshotBegin: call<SnapshotBegin, SnapshotAnswer>({
    name: 'snapshot.begin',
    timeoutMs: 5000,
    route: 'leader to replica',
    purpose: "Begin a Raft snapshot with the range's state.",
  }),
  snapshotStaged: call<SnapshotStaged, SnapshotAnswer>({
    name: 'snapshot.staged',
    timeoutMs: 5000,
    route: 'leader to replica',
    purpose: 'Send a staged part of a large transaction.',
  }),
  snapshotChunk: call<SnapshotChunk, SnapshotAnswer>({
    name: 'snapshot.chunk',
    timeoutMs: 5000,
    route: 'leader to replica',
    purpose: 'Send a chunk of row versions.',
  }),
  snapshotEnd: call<SnapshotAddress, SnapshotAnswer>({
    name: 'snapshot.end',
    timeoutMs: 5000,
    route: 'leader to replica',
    purpose: 'Install the Raft snapshot.',
  }),
  snapshotRequest: cast<SnapshotRequest>({
    name: 'snapshot.request',
    route: 'replica to leader',
    purpose: 'Ask for a Raft snapshot.',
  }),

  /* ---------- locks ---------- */

  deadlockWaits: cast<SentReport>({
    name: 'deadlock.waits',
    route: 'between gateways',
    purpose: 'Report lock waits.',
  }),
  deadlockIdle: call<readonly TxnId[], readonly HolderState[]>({
    name: 'deadlock.idle',
    timeoutMs: 1000,
    route: 'between gateways',
    purpose: 'Ask how long the sessions of blocking transactions have been idle.',
  }),
  deadlockConfirm: cast<Confirmation>({
    name: 'deadlock.confirm',
    route: 'between gateways',
    purpose: 'Check the next edge of a cycle.',
  }),
  sealWaits: call<readonly SealWait[], readonly SealHolderState[]>({
    name: 'seal.waits',
    since: SAFE_DEFAULTS_VERSION,
    timeoutMs: 1000,
    route: 'between gateways',
    purpose:
      'Ask how long sealed blocks have been idle, and end those that have blocked others for too long.',
  }),
  lockCensus: cast<CensusBody>({
    name: 'lock.census',
    route: 'leader to gateway',
    purpose: 'Check that lock holders are still running.',
  }),
  lockSession: call<TxnId, number | null>({
    name: 'lock.session',
    timeoutMs: 1000,
    route: 'leader to gateway',
    purpose: 'Ask for the session of a transaction that blocks a traced one.',
  }),
  parentLock: call<ParentLockNotice, boolean>({
    name: 'lock.parent',
    timeoutMs: 1000,
    route: 'gateway to all',
    purpose: 'Announce or confirm a table lock.',
  }),
  holdBeat: call<null, number>({
    name: 'hold.beat',
    timeoutMs: 1000,
    route: 'node to acceptors',
    purpose: 'Keep advisory locks alive, and learn how often the node was presumed dead.',
  }),
  holdThere: call<TxnId, boolean>({
    name: 'hold.there',
    timeoutMs: 1000,
    route: 'between gateways',
    purpose: 'Ask whether an advisory lock is still held.',
  }),
  holdSilent: call<NodeId, boolean>({
    name: 'hold.silent',
    timeoutMs: 1000,
    route: 'node to acceptors',
    purpose: 'Ask whether a node with advisory locks has gone silent.',
  }),
  holdAnnounce: call<LockAnnouncement, WitnessReply | null>({
    name: 'hold.announce',
    timeoutMs: 1000,
    route: 'node to acceptors',
    purpose: 'Announce an advisory lock, and learn which nodes may have a conflicting one.',
  }),
  holdWithdraw: cast<LockWithdrawal>({
    name: 'hold.withdraw',
    route: 'node to acceptors',
    purpose: 'Withdraw the announcement of an advisory lock.',
  }),
  holdRenew: call<AnnouncementList, string>({
    name: 'hold.renew',
    timeoutMs: 1000,
    route: 'node to acceptors',
    purpose: 'Repeat all announcements of advisory locks.',
  }),
  holdRivals: call<LockAnnouncement, readonly TxnId[] | null>({
    name: 'hold.rivals',
    timeoutMs: 1000,
    route: 'between gateways',
    purpose: 'Ask for the advisory locks that conflict with a new one.',
  }),
  holdStopping: call<null, null>({
    name: 'hold.stopping',
    timeoutMs: 1000,
    route: 'node to all',
    purpose:
      'Before an acceptor stops, ask each node to repeat its advisory locks, or to end its registration.',
  }),
  holdList: call<TxnId, readonly AnnouncedLock[]>({
    name: 'hold.list',
    timeoutMs: 1000,
    route: 'between gateways',
    purpose: 'List the announced advisory locks of a node.',
  }),

  /* ---------- sessions ---------- */

  wake: cast<null>({
    name: 'wake',
    route: 'gateway to all',
    purpose: 'Announce new notifications for `LISTEN`.',
  }),
  schemaChanged: call<{ readonly tables: readonly TableFence[]; readonly isInDoubt?: true }, true>({
    name: 'schema.changed',
    timeoutMs: 1000,
    route: 'gateway to all',
    purpose: 'Invalidate cached descriptors.',
  }),
  sqlQuestion: call<{ readonly kind: string }, unknown>({
    name: 'sessions.ask',
    timeoutMs: 500,
    route: 'between gateways',
    purpose: 'Carry a question of the SQL layer.',
  }),

  /* ---------- membership ---------- */

  gossipPing: cast<GossipPing>({
    name: 'gossip',
    isUnanswered: true,
    request: GOSSIP_PING_CODEC,
    route: 'node to neighbors',
    purpose: 'Ping a peer, and pass on gossiped items.',
  }),
  gossipSuspect: cast<Suspicion>({
    name: 'gossip.suspect',
    isUnanswered: true,
    route: 'node to all',
    purpose: 'Report a silent neighbor, so that every node pings it.',
  }),
  memberState: cast<MemberAnnouncement>({
    name: 'member.state',
    route: 'node to all',
    purpose: 'Exchange voting status and known incarnations.',
  }),
  memberMark: call<MarkRequest, MarkAnswer>({
    name: 'member.mark',
    timeoutMs: 2000,
    route: 'node to leader',
    purpose: 'Confirm that a rebuilt replica has caught up.',
  }),
  memberAbsence: call<RangeId, RangeDescriptor | undefined>({
    name: 'member.absence',
    timeoutMs: 2000,
    route: 'node to leader',
    purpose: 'Confirm that a rebuilt node has no replica of a range.',
  }),
  memberUpgrade: call<UpgradeRequest, UpgradeState>({
    name: 'member.upgrade',
    timeoutMs: 5000,
    route: 'node to all',
    purpose: 'Check or prepare the finalization of an upgrade.',
  }),
  membershipRecord: call<MembershipRecord, boolean>({
    name: 'roster.tell',
    timeoutMs: 2000,
    route: 'node to all',
    purpose: 'Distribute the membership record, and learn whether the receiver is a voting member.',
  }),
  checkCalls: cast<readonly number[]>({
    name: 'calls.check',
    route: 'node to node',
    purpose: 'List the calls that have waited another second for a reply.',
  }),
  lostCalls: cast<readonly number[]>({
    name: 'calls.lost',
    isUnanswered: true,
    route: 'node to node',
    purpose:
      'Name those of them that are not in progress, because the request or the reply was lost.',
  }),
  peerEcho: call<null, number>({
    name: 'peer.echo',
    timeoutMs: 2000,
    route: 'node to all',
    purpose: 'Measure the round-trip time and the clock offset.',
  }),

  /* ---------- placement ---------- */

  rangesLocate: call<readonly Key[], (LocatedReplica | undefined)[]>({
    name: 'ranges.locate',
    timeoutMs: 500,
    route: 'node to all',
    purpose: 'Find the ranges at given keys.',
  }),
  rangesWithin: call<Span, readonly RangeDescriptor[]>({
    name: 'ranges.within',
    timeoutMs: 500,
    route: 'node to all',
    purpose: 'Find the ranges within a span.',
  }),
  rangeChange: call<ChangeRequest, string | undefined>({
    name: 'range.change',
    timeoutMs: 1_800_000,
    route: 'node to leader',
    purpose: 'Move a replica, merge ranges or cancel a merge. The last two have shorter timeouts.',
  }),
  placementSurvey: call<SurveyRequest, SurveyResponse>({
    name: 'placement.survey',
    timeoutMs: 2000,
    route: 'controller to all',
    purpose: 'Collect the state of the ranges that a node leads.',
  }),
  placementCount: call<RangeId, number | undefined>({
    name: 'placement.count',
    timeoutMs: 2000,
    route: 'controller to leader',
    purpose: 'Count the bytes of a range before a merge.',
  }),
  placementLead: call<LeaderTransfer, boolean>({
    name: 'placement.lead',
    timeoutMs: 2000,
    route: 'controller to leader',
    purpose: 'Transfer leadership.',
  }),
  placementOffer: call<number, boolean>({
    name: 'placement.offer',
    since: SAFE_DEFAULTS_VERSION,
    timeoutMs: 1000,
    route: 'leader to gateway',
    purpose: "Ask whether the node can spare this share of its CPU time for a range's leadership.",
  }),
  placementExplain: call<ReportRequest, readonly ReplicaReport[]>({
    name: 'placement.explain',
    timeoutMs: 2000,
    route: 'node to all',
    purpose: 'Report placement activity and problems.',
  }),
  placementSize: call<Span, number>({
    name: 'placement.size',
    timeoutMs: 2000,
    route: 'node to leader',
    purpose: 'Estimate the size of a span.',
  }),
  placementMeasure: call<MeasureRequest, readonly MeasuredPart[]>({
    name: 'placement.measure',
    timeoutMs: 3000,
    route: 'node to leader',
    purpose: 'Count or estimate the live rows of spans, and their size.',
  }),

  /* ---------- disk space ---------- */

  diskHung: cast<null>({
    name: 'disk.hung',
    isUnanswered: true,
    route: 'node to all',
    purpose:
      'Report that the storage engine does not respond, so that the sender is offered no leadership.',
  }),
  diskRoom: cast<SpaceReport>({
    name: 'disk.room',
    route: 'node to all',
    purpose:
      'Report free disk space when it is low. A large cluster uses gossip until it is very low.',
  }),
  spacePurge: call<readonly DroppedSpan[], readonly boolean[]>({
    name: 'space.purge',
    timeoutMs: 2000,
    route: 'node to all',
    purpose: 'Remove the rows of dropped indexes.',
  }),
  spaceRaise: call<null, boolean>({
    name: 'space.raise',
    timeoutMs: 2000,
    route: 'node to all',
    purpose: 'Raise the GC thresholds before `VACUUM`.',
  }),
  spaceVacuum: call<readonly Span[] | null, true>({
    name: 'space.vacuum',
    timeoutMs: 600_000,
    route: 'node to all',
    purpose: 'Run `VACUUM`. After the timeout, the node continues in the background.',
  }),
  spaceCheck: call<null, readonly LargeValueFault[]>({
    name: 'space.check',
    timeoutMs: 3_600_000,
    route: 'node to all',
    purpose: 'Look for missing and orphaned large values.',
  }),
};
