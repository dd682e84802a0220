/** Helpers for starting and observing backup jobs. */
import { QuorateError } from '../../base/errors.ts';
import { withSession } from '../driver/measure.ts';
import { failedChecks, runSql } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import { waitFor } from '../driver/wait.ts';
import { PGBENCH_INVARIANTS } from '../peers/pgbench.ts';
import type { Field, Session } from '../workload.ts';

/** Times are in Unix milliseconds, and 0 if the job has none yet. */
export interface Job {
  readonly nodeId: number;
  readonly restorableToMs: number;
  readonly resolvedMs: number;
}

export async function jobOf(session: Session, location: string): Promise<Job> {
  const [jobs] = await session.query('SHOW BACKUP JOBS');
  const row = jobs?.rows.find(([first]) => first === location) ?? [];
  const [, , state, nodeId, restorableTo, resolved, , , error] = row;
  if (state === undefined || state === 'failed') {
    throw new QuorateError(
      'bench',
      `the backup to ${location} failed: ${error ?? 'it has no job'}`,
    );
  }
  const msOf = (time: Field | undefined): number =>
    typeof time === 'string' ? Date.parse(time) : 0;
  return { nodeId: Number(nodeId), restorableToMs: msOf(restorableTo), resolvedMs: msOf(resolved) };
}

/** Waits until the location can be restored to the current time, which takes at least one more segment. */
export function catchUp(target: Target, location: string): Promise<void> {
  const nowMs = Date.now();
  return withSession(target, (session) =>
    waitFor(
      `a segment in ${location}`,
      async () => (await jobOf(session, location)).restorableToMs > nowMs,
    ),
  );
}

/** Starts a continuous backup, and waits until it has written its full backup and a segment. */
export async function startContinuous(target: Target, location: string): Promise<void> {
  await runSql(target, `BACKUP TO '${location}' WITH (continuous)`);
  await catchUp(target, location);
}

/** Checks pgbench's restored tables, and returns the violations. */
export function checkPgbench(target: Target, scale: number): Promise<string[]> {
  const isComplete = `select count(*) = ${scale * 100_000} from pgbench_accounts`;
  const checks = { ...PGBENCH_INVARIANTS, 'all accounts exist': isComplete };
  return withSession(target, (session) => failedChecks(session, checks));
}
