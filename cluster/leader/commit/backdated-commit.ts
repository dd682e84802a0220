/**
 * Backdated commits at the leader (TXN-24). A transaction whose reads were overwritten can still commit just below the
 * first such write, if no other transaction has seen the keys that it writes since then. The leader keeps a record of
 * reads for this (recent-reads.ts), suggests a timestamp when it refuses a commit, and validates the next attempt at
 * the timestamp that the gateway chose.
 */
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import { pointSpan } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX, TS_ZERO, maxTimestamp } from '../../../base/timestamp.ts';
import type { RecordReadsRequest } from '../../protocol/requests.ts';
import type { RangeReply, RefusedReply } from '../../protocol/replies.ts';
import type { Replica } from '../../replica/replica.ts';
import type { LeaderState } from '../leader-state.ts';
import { RecentReads } from '../reads/recent-reads.ts';
import type { CommitJob } from './commit-job.ts';
import { firstInvalidation } from './filtered-reads.ts';

/** How long the record of reads outlasts the last transaction that asked for it. The next one then finds it complete. */
const RECORD_MS = 10_000;

/** Starts the record of reads, or keeps it for longer. */
export function keepRecordOfReads(replica: Replica, leader: LeaderState): RecentReads {
  const { hlc, clock, env } = replica.host;
  const { guard } = leader;
  if (leader.recentReads === undefined) {
    // Every earlier snapshot, closed timestamp and commit is at or below the clock.
    const floor = maxTimestamp(hlc.read(), replica.state.maxTs);
    const isCovered = guard.tryCover(replica);
    leader.recentReads = new RecentReads(
      maxTimestamp(floor, hlc.read()),
      isCovered ? 0 : guard.readCount,
    );
    if (!isCovered) {
      // If the gather fails, that of the next write covers the earlier latest reads.
      guard.gather(clock).then(
        () => leader.recentReads?.cover(guard.coveredCount, hlc.read()),
        () => undefined,
      );
    }
  }
  leader.recentReads.untilMs = env.clock.monotonicMs() + RECORD_MS;
  return leader.recentReads;
}

export function recordReads(
  replica: Replica,
  leader: LeaderState,
  { txnId, spans, readTs }: RecordReadsRequest,
): RangeReply {
  const { mvcc, env } = replica.host;
  const isWritten = spans.some(
    (span) =>
      leader.pending.writerOfSpan(span, TS_MAX) !== undefined || mvcc.newerInMemory(span, readTs),
  );
  const writtenAt = isWritten ? ((readTs + 2) as Timestamp) : TS_MAX;
  keepRecordOfReads(replica, leader).hold(
    txnId,
    { spans, readTs, writtenAt },
    env.clock.monotonicMs(),
  );
  return { kind: 'done' };
}

/** Adds the timestamp at which this range would accept the commit to a refusal, if there is one. */
export function withBackdateHint(job: CommitJob, refusal: RefusedReply): RefusedReply {
  if (job.commit.mayBackdate !== true || job.commit.commitAt !== undefined) return refusal;
  const until = validUntil(job, new Set());
  const backdateTo = (until - 1) as Timestamp;
  if (until === TS_MAX) return refusal;
  const { leader, replica, commit } = job;
  leader.recentReads?.expectMoreOf(commit.txnId, replica.host.env.clock.monotonicMs());
  return mayWriteAt(job, backdateTo) ? { ...refusal, backdateTo } : refusal;
}

/** Returns whether the commit is valid at `ts`. `indexedRows` is filled as by `unsettledReads`. */
export function isValidAt(job: CommitJob, ts: Timestamp, indexedRows: Set<Key>): boolean {
  return ts < validUntil(job, indexedRows) && mayWriteAt(job, ts);
}

/** Returns the timestamp of the first write that has invalidated a read, or 0 if the commit cannot be backdated. */
function validUntil(
  { replica, leader, commit, snapshot = TS_ZERO }: CommitJob,
  indexedRows: Set<Key>,
): Timestamp {
  const hasNewSchema = commit.fences.some((id) => replica.fences.newestFence(id).ts > snapshot);
  if (hasNewSchema) return TS_ZERO;
  const asked = { reads: commit.reads, fromTs: snapshot };
  return firstInvalidation(replica, leader.pending, asked, indexedRows);
}

function mayWriteAt(
  { replica, leader, commit, snapshot = TS_MAX }: CommitJob,
  ts: Timestamp,
): boolean {
  if (ts <= snapshot) return false;
  const keys = commit.writes.map(({ key }) => key);
  if (keys.length === 0) return true;
  if (leader.readLeases.forbids(commit.writes, ts)) return false;
  const { mvcc, hlc } = replica.host;
  const before = (ts - 1) as Timestamp;
  if (keys.some((key) => mvcc.newerInMemory(pointSpan(key), before))) return false;
  if (isBroken('TXN-24')) return true;
  leader.recentReads?.cover(leader.guard.coveredCount, hlc.read());
  if (leader.recentReads?.areUnreadFrom(keys, ts) === true) return true;
  reached('commit: a later read prevented backdating');
  return false;
}
