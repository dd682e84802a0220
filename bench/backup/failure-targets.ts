/**
 * Measures a continuous backup under pgbench's load and `kill -9`: how soon its feed resumes after the loss of a range
 * leader, and how much committed work is lost with the whole cluster.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import type { LocalCluster } from '../driver/cluster.ts';
import { withSession } from '../driver/measure.ts';
import { runSql } from '../driver/queries.ts';
import { POLL_MS, waitFor } from '../driver/wait.ts';
import type { BackupBenchFlags } from '../flags/target-flags.ts';
import { PREPARED, runPgbench } from '../peers/pgbench.ts';
import type { Group, Sample } from '../targets/benchmark-target.ts';
import { limitedTo } from '../targets/benchmark-target.ts';
import type { Session } from '../workload.ts';
import { SqlFailure } from '../workload.ts';
import type { BackupTrial } from './backup-jobs.ts';
import { catchUp, checkPgbench, jobOf, onBackupCluster, startContinuous } from './backup-jobs.ts';

const NODE_IDS = [1, 2, 3];
const RESUME_MAX_MS = 3000;
const LOSS_MAX_MS = 15_000;
const LOAD_BEFORE_KILL_MS = 3000;
const LOAD_SECONDS = 10;
/** How long before the next expected segment the cluster is killed. */
const KILL_MARGIN_MS = 300;

export function failureTargets(flags: BackupBenchFlags): Group {
  const common = { unit: 'milliseconds', needs: ['pgbench'] } as const;
  const resuming = (name: string, title: string, killsJob: boolean) => {
    const measure = onBackupCluster(flags, (trial) => resume(trial, killsJob));
    return limitedTo(RESUME_MAX_MS, { ...common, name, title }, { phase: 3, measure });
  };
  const lost = { ...common, name: 'loss', title: 'work lost with the whole cluster' };
  return [
    resuming('resume-leader', 'feed resumes after kill -9 of a leader', false),
    resuming('resume-job', 'the same, if that node also runs the job', true),
    limitedTo(LOSS_MAX_MS, lost, { phase: 4, measure: onBackupCluster(flags, loss) }),
  ];
}

function kill({ target: { nodes } }: LocalCluster, nodeIds: readonly number[]): void {
  for (const id of nodeIds) process.kill(must(nodes[id - 1]?.pid), 'SIGKILL');
}

/** Measures the time from a leader's death until the job's resolved timestamp has passed that moment. */
async function resume(trial: BackupTrial, killsJob: boolean): Promise<Sample> {
  const { cluster, target, location, scale, clients } = trial;
  await startContinuous(target, location);
  const { nodeId: runner } = await withSession(target, (session) => jobOf(session, location));
  const victim = killsJob ? runner : (runner % NODE_IDS.length) + 1;
  const survivors = target.endpoints.filter((_, i) => i !== victim - 1);
  const session = await target.connect(victim % NODE_IDS.length);
  // pgbench stops a client whose commit has an unknown outcome, and then reports a failure.
  const load = { script: PREPARED, scale, clients, seconds: LOAD_SECONDS };
  const loading = runPgbench(survivors, load).catch(() => undefined);
  try {
    await sleep(LOAD_BEFORE_KILL_MS);
    await waitFor('the leadership transfer', () => makeLeader(session, victim));
    kill(cluster, [victim]);
    const killedMs = Date.now();
    const hasResumed = async () => (await jobOf(session, location)).resolvedMs > killedMs;
    await waitFor('the feed', () => hasResumed().catch(falseIfFailed));
    return { value: Date.now() - killedMs };
  } finally {
    session.close();
    await loading;
    const serves = () => withSession(target, () => Promise.resolve(true), victim - 1);
    await waitFor(`node ${victim}`, () => serves().catch(falseIfFailed));
  }
}

/** Returns whether the node leads a range of pgbench's accounts. If not, it starts a transfer. */
async function makeLeader(session: Session, nodeId: number): Promise<boolean> {
  const [{ rows } = { rows: [] }] = await session.query('SHOW RANGES FROM TABLE pgbench_accounts');
  if (rows.some(([, , , leader]) => Number(leader) === nodeId)) return true;
  await session.query(`ALTER RANGE ${rows[0]?.[0]} TRANSFER LEADER TO ${nodeId}`);
  return false;
}

function falseIfFailed(error: unknown): false {
  if (error instanceof SqlFailure) return false;
  throw error;
}

/**
 * Kills all nodes just before a segment, and restores the backup into a new cluster. A client inserts numbered marks
 * meanwhile. The result is the time from the acknowledgment of the last restored mark to that of the last mark.
 */
async function loss({ cluster, target, location, scale, clients }: BackupTrial): Promise<Sample> {
  await runSql(target, 'DROP TABLE IF EXISTS marks; CREATE TABLE marks (n int PRIMARY KEY)');
  await startContinuous(target, location);
  const load = { script: PREPARED, scale, clients, seconds: 3600 };
  const loading = runPgbench(target.endpoints, load).catch(() => undefined);
  const marking = withSession(target, markUntilFailure);
  await catchUp(target, location);
  await withSession(target, (session) => untilSegmentIsDue(session, location));
  kill(cluster, NODE_IDS);
  const [acknowledgedMs] = await Promise.all([marking, loading]);
  await cluster.restart('empty');
  await runSql(cluster.target, `RESTORE CLUSTER FROM '${location}'`);
  const [[count, last] = []] = await runSql(cluster.target, 'SELECT count(*), max(n) FROM marks');
  const violations = await checkPgbench(target, scale);
  if (count !== last) violations.push(`${count} of the first ${last} marks were restored`);
  const value = (acknowledgedMs.at(-1) ?? 0) - (acknowledgedMs[Number(last) - 1] ?? Infinity);
  if (value > 1000) return { value, violations };
  throw new QuorateError('bench', 'a segment was written just before the kill: run this again');
}

/** Returns the time at which each mark was acknowledged. Mark `n` is at index `n - 1`. */
async function markUntilFailure(session: Session): Promise<readonly number[]> {
  const acknowledgedMs: number[] = [];
  const mark = () => session.query(`INSERT INTO marks VALUES (${acknowledgedMs.length + 1})`);
  while (await mark().catch(falseIfFailed)) {
    acknowledgedMs.push(performance.now());
    await sleep(POLL_MS);
  }
  return acknowledgedMs;
}

/** Must start just after a segment. Returns when the shortest interval between segments so far has nearly passed. */
async function untilSegmentIsDue(session: Session, location: string): Promise<void> {
  let { restorableToMs: known } = await jobOf(session, location);
  let writtenMs = performance.now();
  let intervalMs = Infinity;
  await waitFor('two segments', async () => {
    const { restorableToMs } = await jobOf(session, location);
    const nowMs = performance.now();
    if (restorableToMs === known) return nowMs >= writtenMs + intervalMs - KILL_MARGIN_MS;
    intervalMs = Math.min(intervalMs, nowMs - writtenMs);
    [known, writtenMs] = [restorableToMs, nowMs];
    return false;
  });
}
