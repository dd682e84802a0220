/**
 * The row programs of a commit, at the leader of their range: each is run in the step in which the commit is validated
 * and proposed, in the order of the statements, over the newest state there is, what is in flight and what the programs
 * before it have changed included (leader-txn.ts).
 *
 * What has to be waited for first (the queue of a row lock, an undecided record) is waited for, within a bound (TXN-14);
 * then the commit begins again at its start. Whoever queues holds nothing that the transaction did not hold before, and so
 * adds nothing to a deadlock. A program that cannot be run so, or changes another row than the one that it was announced
 * for (TXN-17), makes the answer `elsewhere`: nothing has happened.
 */
import { must } from '../../src/base/assert.ts';
import { isPromise } from '../../src/base/maybe-promise.ts';
import { isBroken } from '../../src/base/mutant.ts';
import { reached } from '../../src/base/probe.ts';
import type { RangeReply, Write } from '../protocol/requests.ts';
import type { CommitJob } from './commit-job.ts';
import { waitInQueue } from './eval-lock.ts';
import type { Obstacle } from './leader-txn.ts';
import { LeaderTxn } from './leader-txn.ts';
import { refused } from './replies.ts';

/** Writes in ascending order; or what has to be waited for; or, undefined: they cannot be run here. */
type ProgramRun = readonly Write[] | Obstacle | undefined;

const NO_WRITES: readonly Write[] = [];

export function runPrograms({ replica, leader, commit, programs }: CommitJob): ProgramRun {
  if (programs.length === 0) return NO_WRITES;
  const txn = new LeaderTxn(replica, leader, commit.txnId);
  for (const program of programs) {
    const { key } = program;
    const hasRun =
      program.run === undefined
        ? replica.host.runProgram(must(program.bytes), txn)
        : program.run(txn);
    if (isBroken('TXN-17')) continue;
    if (txn.obstacle !== undefined) return txn.obstacle;
    const hasWritten = key === undefined ? txn.hasWrites : txn.hasWritten(key);
    if (isPromise(hasRun) || !hasRun || !hasWritten) return undefined;
  }
  const writes = txn.takeWrites();
  const isAnnounced = (write: Write): boolean =>
    programs.some(({ key }) => key === undefined || key === write.key);
  return writes.every(isAnnounced) ? writes : undefined;
}

export function isObstacle(run: ProgramRun): run is Obstacle {
  return run !== undefined && 'key' in run;
}

/** A row lock that it was its turn for is held until `leaveQueue`. */
export async function waitForTurn(
  job: CommitJob,
  { key, holder }: Obstacle,
): Promise<RangeReply | undefined> {
  const { replica, leader, commit, cancellation, deadlineMs } = job;
  if (holder !== undefined) {
    reached('row program: waited for a record');
    await replica.waitForHolder(holder);
    return undefined;
  }
  leaveQueue(job);
  const wanted = { key, txnId: commit.txnId, strength: 'update' } as const;
  const untilMs = Math.min(deadlineMs, replica.host.env.clock.monotonicMs() + job.queueMaxMs);
  // NB: others are run between the grant and the end of this wait.
  leader.turns.set(commit.txnId, key);
  const outcome = await waitInQueue(replica, leader, wanted, untilMs, cancellation);
  if (outcome !== 'granted') leader.turns.delete(commit.txnId);
  if (outcome === 'timeout' && untilMs < deadlineMs) return job.queueTimeout;
  if (outcome !== 'granted') return refused('elsewhere');
  reached('row program: waited for a lock');
  job.turn = key;
  return undefined;
}

/** The row is free for whoever comes next: it builds on what is in flight. */
export function leaveQueue(job: CommitJob): void {
  if (job.turn === undefined) return;
  job.leader.turns.delete(job.commit.txnId);
  job.leader.locks.releaseKeys(job.commit.txnId, [job.turn]);
  job.turn = undefined;
}
