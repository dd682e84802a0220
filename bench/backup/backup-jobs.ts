/** Helpers for starting and observing backup jobs. */
import { QuorateError } from '../../base/errors.ts';
import { withSession } from '../driver/measure.ts';
import type { Target } from '../driver/target.ts';
import { waitFor } from '../driver/wait.ts';
import { PGBENCH_INVARIANTS } from '../peers/pgbench.ts';
import type { Field, Session } from '../workload.ts';

export const TPCB = ['-M', 'prepared'];

/** Times are in Unix milliseconds, and 0 if the job has none yet. */
export interface Job {
  readonly nodeId: number;
  readonly restorableToMs: number;
  readonly resolvedMs: number;
}

/** Runs one statement on a new session, and returns its rows. */
export function run(target: Target, sql: string): Promise<readonly (readonly Field[])[]> {
  return withSession(target, async (session) => (await session.query(sql))[0]?.rows ?? []);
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
  await run(target, `BACKUP TO '${location}' WITH (continuous)`);
  await catchUp(target, location);
}

/** Checks pgbench's restored tables, and returns the violations. */
export async function checkPgbench(session: Session, scale: number): Promise<string[]> {
  const isComplete = `select count(*) = ${scale * 100_000} from pgbench_accounts`;
  const violations: string[] = [];
  for (const [description, sql] of [...PGBENCH_INVARIANTS, ['all accounts exist', isComplete]]) {
    const [result] = await session.query(sql);
    if (result?.rows[0]?.[0] !== 't')
      violations.push(`after a restore, the check "${description}" failed`);
  }
  return violations;
}
