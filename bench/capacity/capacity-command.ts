/**
 * `npm run bench -- capacity` loads many times more data than the nodes have memory, and then measures the operations
 * on which the sizing of a cluster depends. It prints each row of its report as soon as it has it.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateError } from '../../base/errors.ts';
import { chosen } from '../chosen.ts';
import type { LocalCluster } from '../driver/cluster.ts';
import { sqlOf } from '../driver/database.ts';
import { withSession } from '../driver/measure.ts';
import { loseDisk, restartNode, restartingCluster, untilHealthy } from '../driver/node-faults.ts';
import { anonymousBytesOf } from '../driver/observe.ts';
import { MIB } from '../driver/peak-memory.ts';
import { runSql } from '../driver/queries.ts';
import { percentileOf } from '../driver/scheduled-latency.ts';
import { timeMs, waitFor } from '../driver/wait.ts';
import type { CapacityBenchFlags } from '../flags/workload-flags.ts';
import type { RangePlace } from '../layouts/layouts.ts';
import { rangesOf } from '../layouts/layouts.ts';
import { withRunner } from '../runner.ts';
import { startTable } from '../table.ts';
import { Documents } from './documents.ts';
import { diskSpaceOf } from '../../base/env/node/disk/disk-space.ts';

/** Disk space for each byte of rows: four nodes and a backup, with room for compactions. */
const DISK_FACTOR = 4;
const SAMPLE_MS = 250;
const COLUMNS = ['seconds', 'p50 ms', 'p99 ms', 'max ms', 'elections', 'peak MiB', 'disk GB'];
const QUIET_MS = 20_000;
const REBUILT_NODE = 3;
const ADDED_NODE = 4;
/** A new node counts as filled with this share of the ranges. Its even share is three quarters. */
const FILLED_SHARE = 0.6;
const RANGES_POLL_MS = 2000;

/** Resolves to a remark for the report, which may be empty. */
type Step = (cluster: LocalCluster, documents: Documents) => Promise<string>;

const load: Step = (_cluster, documents) => documents.load();

/** The operations beside the steady workload, in the order in which they run. */
const STEPS: Readonly<Record<string, Step>> = {
  quiet: () => sleep(QUIET_MS, ''),
  restart: (cluster) => restartLeader(cluster, 'SIGTERM'),
  kill: (cluster) => restartLeader(cluster, 'SIGKILL'),
  index: async (cluster, documents) => {
    await runSql(cluster.target, 'CREATE INDEX ON documents (title)');
    const id = documents.rows - 1;
    const lookup = `SELECT id FROM documents WHERE title = 'Document ${id}'`;
    if ((await runSql(cluster.target, lookup)).join() !== String(id))
      throw new Error('the new index lacks a row');
    return '';
  },
  backup: async (cluster) => {
    const [row] = await runSql(cluster.target, "BACKUP TO 'file:capacity' WITH (standalone)");
    return `${(Number(row?.[3]) / 1e9).toFixed(1)} GB`;
  },
  rebuild: async (cluster) => {
    await loseDisk(cluster, REBUILT_NODE);
    await untilHealthy(cluster, REBUILT_NODE);
    return '';
  },
  add: async (cluster) => {
    await cluster.addNode();
    let remark = '';
    await waitFor('the new node to be filled', async () => {
      await sleep(RANGES_POLL_MS);
      const ranges = await rangesIn(cluster);
      const own = ranges.filter(({ replicas }) => replicas.includes(ADDED_NODE));
      remark = `${own.length} of ${ranges.length} ranges`;
      return own.length >= Math.floor(ranges.length * FILLED_SHARE);
    });
    return remark;
  },
};

export async function runCapacityCommand(flags: CapacityBenchFlags): Promise<number> {
  const bytes = flags.megabytes * 1e6;
  const offered = Object.entries(STEPS).map(([name, step]) => ({ name, step }));
  const steps = chosen('--only', flags.only, offered);
  requireDiskSpace(bytes * DISK_FACTOR);
  return withRunner(flags, async (runner) => {
    const cluster = await runner.cluster(restartingCluster(flags.memory, runner.directory()));
    const documents = new Documents(cluster.target, bytes);
    const printRow = startTable(['operation', ...COLUMNS, 'remarks']);
    const report = async (name: string, step: Step): Promise<boolean> => {
      const { isOk, cells } = await measure(cluster, documents, step);
      printRow([name, ...cells]);
      return isOk;
    };
    if (!(await report('load', load))) return 1;
    const results = [await report('sums', checkSums(1))];
    for (const { name, step } of steps) results.push(await report(name, step));
    results.push(await report('sums', checkSums(REBUILT_NODE)));
    return results.includes(false) ? 1 : 0;
  });
}

function requireDiskSpace(bytes: number): void {
  if (diskSpaceOf(os.tmpdir()).freeBytes >= bytes) return;
  const needs = `the run needs ${Math.ceil(bytes / 1e9)} GB of free space in ${os.tmpdir()}`;
  throw new QuorateError('config', `${needs}: set TMPDIR, or lower --megabytes`);
}

/** Runs a step and returns its row. Memory and disk space are those of the largest node. */
async function measure(cluster: LocalCluster, documents: Documents, step: Step) {
  const before = await electionsByProcess(cluster);
  let peakBytes = 0;
  const sampler = setInterval(() => {
    for (const { pid = 0 } of cluster.target.nodes)
      peakBytes = Math.max(peakBytes, anonymousBytesOf(pid) ?? 0);
  }, SAMPLE_MS);
  let [isOk, remark, ms] = [true, '', 0];
  const failed = (error: unknown): string => {
    isOk = false;
    return `FAILED: ${String(error)}`;
  };
  const run = async () => (remark = await step(cluster, documents).catch(failed));
  const work = async () => (ms = await timeMs(run));
  const { times, failures } = await (step === load
    ? work().then(() => ({ times: [], failures: [] }))
    : documents.runBeside(work));
  clearInterval(sampler);
  let elections = 0;
  for (const [pid, count] of await electionsByProcess(cluster))
    elections += count - (before.get(pid) ?? 0);
  const longest = times.reduce((most: number, time) => Math.max(most, time), 0);
  const latencies = [percentileOf(times, 50), percentileOf(times, 99), longest];
  const disk = cluster.target.nodes.map((_, i) => bytesIn(path.join(cluster.dir, `node${i + 1}`)));
  const cells = [
    (ms / 1000).toFixed(0),
    ...latencies.map((time) => (times.length === 0 ? '-' : (time / 1000).toFixed(0))),
    String(elections),
    (peakBytes / MIB).toFixed(0),
    (Math.max(...disk) / 1e9).toFixed(1),
  ];
  const errors = `${failures.length} of ${times.length} failed (${[...new Set(failures)].join(', ')})`;
  const remarks = [remark, failures.length > 0 ? errors : ''].filter(Boolean).join('; ');
  return { isOk, cells: [...cells, remarks] };
}

/** The counters of a node start again with each process. */
async function electionsByProcess({ target }: LocalCluster): Promise<Map<unknown, number>> {
  const observed = await target.observe();
  return new Map(target.nodes.map(({ pid }, i) => [pid, observed[i]?.counters.raftElections ?? 0]));
}

function bytesIn(dir: string): number {
  let bytes = 0;
  for (const name of fs.readdirSync(dir, { recursive: true, encoding: 'utf8' }))
    bytes += fs.statSync(path.join(dir, name), { throwIfNoEntry: false })?.size ?? 0;
  return bytes;
}

/** Returns a step that checks all rows through one node. */
function checkSums(nodeId: number): Step {
  return async (cluster, documents) => {
    await withSession(cluster.target, (session) => documents.check(session), nodeId - 1);
    return `${(await rangesIn(cluster)).length} ranges`;
  };
}

function rangesIn({ target }: LocalCluster): Promise<readonly RangePlace[]> {
  return withSession(target, (session) => rangesOf(sqlOf(session)));
}

/** Restarts the node that leads the most ranges. */
async function restartLeader(cluster: LocalCluster, signal: 'SIGTERM' | 'SIGKILL') {
  const ranges = await rangesIn(cluster);
  const ledBy = (id: number): number => ranges.filter(({ leader }) => leader === id).length;
  const counts = cluster.target.nodes.map((_, i) => ledBy(i + 1));
  const most = Math.max(...counts);
  const nodeId = counts.indexOf(most) + 1;
  await restartNode(cluster, nodeId, signal);
  const seconds = (await timeMs(() => untilHealthy(cluster, nodeId))) / 1000;
  return `led ${most} ranges; healthy ${seconds.toFixed(0)} s after its start`;
}
