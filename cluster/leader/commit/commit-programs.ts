/**
 * Runs the row programs of a commit at the leader. They run in statement order, in the same synchronous step that
 * validates and proposes the commit. Each sees the newest state, including writes in flight and those of the programs
 * before it (leader-txn.ts).
 *
 * If a program meets a row lock or an undecided prepare record, the commit waits for a bounded time (TXN-14) and then
 * starts over. While it waits in a lock queue it holds only the locks that the transaction already had, so the wait
 * blocks no further transactions.
 *
 * If a program cannot run here, or changes a row other than the one declared for it (TXN-34), the reply is `elsewhere`
 * and nothing has happened.
 */
import { must } from '../../../base/assert.ts';
import { abandon, isPromise } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import type { Write } from '../../protocol/requests.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { ProgramRunner } from '../../../base/kv/row-programs.ts';
import type { CommitJob, CommitProgram, CommitWait } from './commit-job.ts';
import { waitUntil } from './commit-job.ts';
import { waitInQueue } from '../locks/eval-lock.ts';
import { waitOrRefuse } from './commit-obstacles.ts';
import { LeaderTxn } from './leader-txn.ts';
import { refused } from '../replies.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';

const NO_WRITES: readonly Write[] = [];

/** Returns the writes of the commit's programs in ascending key order, or else a wait or the commit's refusal. */
export function runPrograms(job: CommitJob): readonly Write[] | CommitWait | RangeReply {
  return job.programs.length === 0 ? NO_WRITES : runAll(job);
}

function runAll(job: CommitJob): readonly Write[] | CommitWait | RangeReply {
  const { replica, leader, commit, programs } = job;
  const txn = new LeaderTxn(replica, leader, commit.txnId, job.isAutocommit);
  for (const program of programs) {
    const { key } = program;
    const outcome = runOne(job, program, txn);
    if (outcome === 'needs body') return refused('needsBody');
    if (isPromise(outcome)) {
      // A transaction that holds locks does not wait for this.
      if (job.hasLoaded || !job.isAutocommit) return refused('elsewhere');
      job.hasLoaded = true;
      return waitUntil(outcome.then(() => undefined));
    }
    if (isBroken('TXN-34 deferred')) continue;
    if (txn.obstacle?.holder !== undefined) {
      reached('row program: waited for a pending write');
      const step = waitOrRefuse(job, txn.obstacle.holder);
      return step.kind === 'wait' ? step : refused('elsewhere');
    }
    if (txn.obstacle !== undefined) return waitUntil(waitForTurn(job, txn.obstacle.key));
    const hasWritten = key === undefined ? txn.hasWrites : txn.hasWritten(key);
    if (outcome === false || !hasWritten) return refused('elsewhere');
    if (outcome !== true) job.result = outcome;
  }
  const writes = txn.takeWrites();
  // Flow control cannot know beforehand how much a program writes. An ordinary transaction waits for its turn.
  if (job.isAutocommit && isBulkWrite(writes) && replica.raft.isCongested())
    return refused('elsewhere');
  const isAnnounced = (write: Write): boolean =>
    programs.some(({ key }) => key === undefined || key === write.key);
  return writes.every(isAnnounced) ? writes : refused('elsewhere');
}

function isBulkWrite(writes: readonly Write[]): boolean {
  return (
    writes.reduce((sum, { value }) => sum + (value?.length ?? 0), 0) >=
    bulkSizes.writeBytesMin.value
  );
}

function runOne(
  { replica }: CommitJob,
  program: CommitProgram,
  txn: LeaderTxn,
): ReturnType<ProgramRunner> {
  try {
    if (program.run === undefined) return replica.host.runProgram(must(program.bytes), txn);
    const hasRun = program.run(txn);
    if (!isPromise(hasRun)) return hasRun;
    abandon(hasRun);
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
  }
  return false;
}

/** Waits for the row lock that blocks a row program, and holds it until `leaveQueue`. */
async function waitForTurn(job: CommitJob, key: Key): Promise<RangeReply | undefined> {
  const { replica, leader, commit, cancellation } = job;
  leaveQueue(job);
  const wanted = { key, txnId: commit.txnId, strength: 'update' } as const;
  const deadlineMs = replica.host.env.responsive.toMonotonicMs(job.deadlineMs);
  const untilMs = Math.min(deadlineMs, replica.host.env.clock.monotonicMs() + job.queueMaxMs);
  // Register before waiting, because other programs can run between the grant and the moment when this function
  // resumes.
  leader.turns.set(commit.txnId, key);
  const outcome = await waitInQueue(replica, leader, wanted, untilMs, cancellation, job.asked);
  if (outcome !== 'granted') leader.turns.delete(commit.txnId);
  if (outcome === 'timeout' && untilMs < deadlineMs) return job.queueTimeout;
  if (outcome !== 'granted') return refused('elsewhere');
  reached('row program: waited for a lock');
  job.turn = key;
  return undefined;
}

/**
 * Releases the row lock that the commit queued for. The next row program need not wait for replication, because it can
 * read the write in flight.
 */
export function leaveQueue(job: CommitJob): void {
  if (job.turn === undefined) return;
  job.leader.turns.delete(job.commit.txnId);
  job.leader.locks.releaseKeys(job.commit.txnId, [job.turn]);
  job.turn = undefined;
  job.leader.reservations.recheck();
}
