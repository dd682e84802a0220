/**
 * `quorate bench capacity` loads many times more data than the nodes have memory, and then measures the operations on
 * which the sizing of a cluster depends. It prints each row of its report as soon as it has it.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { QuorateError } from '../../base/errors.ts';
import type { CapacityBenchFlags } from '../flags/workload-flags.ts';
import { DEFAULT_NODE_COUNT, clusterIn, portsOf, startCluster } from '../driver/cluster.ts';
import { RESTART_FLAGS } from '../driver/node-faults.ts';
import { anonymousBytesOf } from '../driver/observe.ts';
import { MIB } from '../driver/peak-memory.ts';
import { percentileOf } from '../driver/scheduled-latency.ts';
import { temporaryDirectory } from '../peers/programs.ts';
import type { Setting, Step } from './capacity-steps.ts';
import { REBUILT_NODE, STEPS, checkSums } from './capacity-steps.ts';
import { Documents } from './documents.ts';
import { SteadyWorkload } from './steady-workload.ts';

/** Disk space for each byte of rows: four nodes and a backup, with room for compactions. */
const DISK_FACTOR = 4;
const SAMPLE_MS = 250;
const COLUMNS = ['seconds', 'p50 ms', 'p99 ms', 'max ms', 'elections', 'peak MiB', 'disk GB'];

export async function runCapacityCommand(flags: CapacityBenchFlags): Promise<number> {
  const bytes = flags.megabytes * 1e6;
  const steps = chosenSteps(flags.only);
  requireDiskSpace(bytes * DISK_FACTOR);
  const backups = temporaryDirectory('quorate-bench-backups-');
  const cluster = await startCluster({
    nodes: DEFAULT_NODE_COUNT,
    ...portsOf(flags),
    flags: [`--memory=${flags.memory}MiB`, `--backup-dir=${backups.dir}`, ...RESTART_FLAGS],
  });
  try {
    const documents = new Documents(bytes);
    const workload = new SteadyWorkload(cluster.target, documents);
    const setting = { dir: cluster.dir, documents, workload };
    printRow('step', COLUMNS, '');
    if (!(await measure(setting, 'load', load))) return 1;
    const results = [await measure(setting, 'sums', () => checkSums(setting, 1))];
    for (const [name, step] of steps) results.push(await measure(setting, name, step));
    results.push(await measure(setting, 'sums', () => checkSums(setting, REBUILT_NODE)));
    return results.includes(false) ? 1 : 0;
  } finally {
    await cluster.stop();
    backups.remove();
  }
}

function chosenSteps(only: string | undefined): [string, Step][] {
  const all = Object.keys(STEPS);
  const names = only?.split(',') ?? all;
  const unknown = names.find((name) => !all.includes(name));
  if (unknown !== undefined)
    throw new QuorateError('config', `unknown step "${unknown}": choose from ${all.join(', ')}`);
  return Object.entries(STEPS).filter(([name]) => names.includes(name));
}

function requireDiskSpace(bytes: number): void {
  const { bavail, bsize } = fs.statfsSync(os.tmpdir());
  if (bavail * bsize >= bytes) return;
  const needs = `the run needs ${Math.ceil(bytes / 1e9)} GB of free space in ${os.tmpdir()}`;
  throw new QuorateError('config', `${needs}: set TMPDIR, or lower --megabytes`);
}

async function load({ dir, documents }: Setting): Promise<string> {
  const seconds: string[] = [];
  let sinceMs = performance.now();
  await documents.load(clusterIn(dir), (rows) => {
    if (rows * 5 < (seconds.length + 1) * documents.rows) return;
    seconds.push(((performance.now() - sinceMs) / 1000).toFixed(0));
    sinceMs = performance.now();
  });
  return `${documents.rows} rows; seconds for each fifth: ${seconds.join(', ')}`;
}

/** Runs a step and prints its row. Memory and disk space are those of the largest node. Returns false if it failed. */
async function measure(setting: Setting, name: string, step: Step): Promise<boolean> {
  const { dir, workload } = setting;
  const before = await electionsByProcess(dir);
  let peakBytes = 0;
  const sampler = setInterval(() => {
    for (const { pid = 0 } of clusterIn(dir).nodes)
      peakBytes = Math.max(peakBytes, anonymousBytesOf(pid) ?? 0);
  }, SAMPLE_MS);
  const startMs = performance.now();
  const work = step(setting).then(
    (remark) => ({ isOk: true, remark }),
    (error: unknown) => ({ isOk: false, remark: `FAILED: ${String(error)}` }),
  );
  const beside = step === load ? { times: [], failures: [] } : workload.runBeside(work);
  const { isOk, remark } = await work;
  const seconds = (performance.now() - startMs) / 1000;
  const { times, failures } = await beside;
  clearInterval(sampler);
  let elections = 0;
  for (const [pid, count] of await electionsByProcess(dir))
    elections += count - (before.get(pid) ?? 0);
  const longest = times.reduce((most: number, time) => Math.max(most, time), 0);
  const latencies = [percentileOf(times, 50), percentileOf(times, 99), longest];
  const disk = clusterIn(dir).nodes.map((_, i) => bytesIn(path.join(dir, `node${i + 1}`)));
  const cells = [
    seconds.toFixed(0),
    ...latencies.map((time) => (times.length === 0 ? '-' : (time / 1000).toFixed(0))),
    String(elections),
    (peakBytes / MIB).toFixed(0),
    (Math.max(...disk) / 1e9).toFixed(1),
  ];
  const failed = `${failures.length} of ${times.length} failed (${[...new Set(failures)].join(', ')})`;
  printRow(name, cells, [remark, failures.length > 0 ? failed : ''].filter(Boolean).join('; '));
  return isOk;
}

/** The counters of a node start again with each process. */
async function electionsByProcess(dir: string): Promise<Map<number | undefined, number>> {
  const target = clusterIn(dir);
  const observed = await target.observe();
  return new Map(target.nodes.map(({ pid }, i) => [pid, observed[i]?.counters.raftElections ?? 0]));
}

function bytesIn(dir: string): number {
  let bytes = 0;
  for (const name of fs.readdirSync(dir, { recursive: true, encoding: 'utf8' }))
    bytes += fs.statSync(path.join(dir, name), { throwIfNoEntry: false })?.size ?? 0;
  return bytes;
}

function printRow(name: string, cells: readonly string[], remark: string): void {
  const line = `${name.padEnd(8)}${cells.map((cell) => cell.padStart(10)).join('')}  ${remark}`;
  process.stdout.write(`${line.trimEnd()}\n`);
}
