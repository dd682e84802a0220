/**
 * `quorate bench compare-peers` compares Quorate with PostgreSQL and etcd, if they are installed, and checks the ratios
 * of the medians against the benchmark targets. The two sides of each comparison are measured alternately in one run.
 * The exit code is 1 if a data check fails. A missed target is a result and not an error.
 */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { QuorateError } from '../base/errors.ts';
import { ANALYTICS_GROUPS } from './targets/analytics-targets.ts';
import { APPLICATION_GROUPS } from './targets/application-targets.ts';
import type { Group } from './targets/benchmark-target.ts';
import { comparedWith } from './targets/benchmark-target.ts';
import {
  ETCD_GROUP,
  ONE_CLIENT_GROUP,
  SIX_NODES_GROUP,
  SWITCH_GROUP,
  TRANSFER_GROUP,
} from './targets/driver-targets.ts';
import { INTROSPECTION_GROUP } from './targets/introspection-targets.ts';
import { REPORT_INTERFERENCE_GROUP } from './targets/report-interference-targets.ts';
import { LOADING_GROUP } from './targets/loading-targets.ts';
import { PGBENCH_GROUP } from './targets/pgbench-targets.ts';
import { formatBenchmarkTargets, formatDetails } from './targets/report.ts';
import { Resources } from './targets/resources.ts';
import { isNamed, runGroups } from './targets/run-groups.ts';
import { SYSBENCH_GROUP } from './targets/sysbench-targets.ts';
import { TPCC_GROUP } from './targets/tpcc-targets.ts';
import { cannotDelay, describeLatency, latencyOf } from './driver/latency.ts';
import { describeBuild, describeMachine } from './driver/machine.ts';
import { findInstallation } from './peers/postgres.ts';
import { versionOf } from './peers/programs.ts';
import type { TargetsResult } from './result-file.ts';
import { TARGETS_FORMAT, writeResult } from './result-file.ts';
import { ROUTINE_GROUP } from './targets/routine-targets.ts';
import type { LatencyFlags } from './flags/common-flags.ts';
import type { PeersFlags } from './flags/target-flags.ts';
import { UsageError } from '../src/app/flags/flag-parser.ts';
import { didYouMean } from '../base/similar-words.ts';

/** Groups that do not use etcd or PostgreSQL need no port for it. */
type PeerPort = 'etcd-port' | 'postgres-port';
type GroupFlags = Omit<PeersFlags, PeerPort | 'baseline' | keyof LatencyFlags> &
  Partial<Pick<PeersFlags, PeerPort> & LatencyFlags & { cold: number }>;

export const GROUPS: readonly Group[] = [
  ...APPLICATION_GROUPS,
  TPCC_GROUP,
  PGBENCH_GROUP,
  ETCD_GROUP,
  SYSBENCH_GROUP,
  ONE_CLIENT_GROUP,
  TRANSFER_GROUP,
  SIX_NODES_GROUP,
  SWITCH_GROUP,
  INTROSPECTION_GROUP,
  ...ANALYTICS_GROUPS,
  ROUTINE_GROUP,
  REPORT_INTERFERENCE_GROUP,
  LOADING_GROUP,
];

/** `targets` is the positional form of `--only`. `commands` names the other subcommands of `quorate bench`. */
export async function runComparePeersCommand(
  chosen: PeersFlags,
  { targets: selection, commands }: { targets: string | undefined; commands: readonly string[] },
  args: readonly string[],
): Promise<number> {
  // `compare-peers` is the default subcommand, so a mistyped subcommand arrives here.
  if (selection !== undefined && !selection.split(',').every((name) => selects(GROUPS, name))) {
    const known = [
      ...commands,
      ...GROUPS.flatMap(({ targets }) => targets.map(({ name }) => name)),
    ];
    throw new UsageError(
      `unknown command or benchmark target '${selection}'${didYouMean(selection, known)}`,
      'quorate bench',
    );
  }
  const only = chosen.only ?? selection;
  const groups = chosen.baseline === undefined ? GROUPS : againstBuild(chosen.baseline);
  return runAndReport(groups, { ...chosen, only }, ['bench', 'bars', ...args]);
}

function againstBuild(dir: string): Group[] {
  const program = path.resolve(dir, 'dist/src/bin/quorate.js');
  if (!fs.existsSync(program))
    throw new QuorateError('config', `${program} does not exist; run "npm run build" in ${dir}`);
  return GROUPS.map((group) => comparedWith(group, 'the baseline', { program }));
}

/**
 * Runs the selected targets of the groups and prints their table. Returns the exit code. The result file is written
 * after each group, so that an interrupted run keeps the finished groups.
 */
export async function runAndReport(
  groups: readonly Group[],
  chosen: GroupFlags,
  command: readonly string[],
): Promise<number> {
  const { only, out } = chosen;
  const names = only === undefined ? undefined : namesOf(groups, only);
  const latency = latencyOf(chosen);
  if (latency !== undefined) checkDelayable(groups, names);
  let result = emptyResult(chosen, command);
  const save = (): void => (out === undefined ? undefined : writeResult(out, result));
  // A bad path must fail before an hour of measuring.
  save();
  const { repeat, seconds, warmup } = chosen;
  print(`${repeat} repetitions of ${seconds} s, after ${warmup} s of warm-up`);
  if (latency !== undefined) print(`with ${describeLatency(latency)}`);
  let resources: Resources | undefined;
  const makeResources = (): Resources => (resources = new Resources(portsOf(chosen), { latency }));
  // Every running server adds an exit listener.
  process.setMaxListeners(0);
  for (const [signal, code] of [['SIGINT', 130] as const, ['SIGTERM', 143] as const]) {
    process.once(signal, () => void stopAndExit(code, resources));
  }
  const options = { repeat, seconds, warmUpSeconds: warmup, only: names, print };
  for (const group of groups) {
    const { targets, violations } = await runGroups([group], makeResources, options);
    const bars = [...result.bars, ...targets];
    result = { ...result, bars, violations: [...result.violations, ...violations] };
    save();
  }
  result = { ...result, minutes: Math.ceil((Date.now() - Date.parse(result.date)) / 60_000) };
  save();
  const { bars: targets, violations } = result;
  process.stdout.write(`${formatDetails(targets)}\n${formatBenchmarkTargets(targets)}`);
  for (const violation of violations) print(`VIOLATED: ${violation}`);
  return violations.length === 0 ? 0 : 1;
}

/** Refuses added latency if a selected target compares Quorate with something that would not get the same delays. */
function checkDelayable(groups: readonly Group[], names: ReadonlySet<string> | undefined): void {
  const unfair = groups
    .flatMap(({ targets }) => targets)
    .filter((target) => names === undefined || [...names].some((name) => isNamed(target, name)))
    .find(({ peer }) => /PostgreSQL|etcd|loopback/.test(peer));
  if (unfair === undefined) return;
  throw cannotDelay(
    `the other side of ${unfair.name} (${unfair.peer})`,
    'use --baseline, or --only with targets that compare Quorate with itself, such as transfers',
  );
}

/** Stops the servers and removes their data, then exits. */
async function stopAndExit(code: number, resources: Resources | undefined): Promise<void> {
  await resources?.stop();
  process.exit(code);
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Returns whether `name` selects a benchmark target, either by its full name or as a prefix. */
function selects(groups: readonly Group[], name: string): boolean {
  return groups.some(({ targets }) => targets.some((target) => isNamed(target, name)));
}

function namesOf(groups: readonly Group[], only: string): ReadonlySet<string> {
  const known = groups.flatMap(({ targets }) => targets);
  const names = only.split(',').map((name) => name.trim());
  for (const name of names) {
    if (selects(groups, name)) continue;
    const message = `unknown benchmark "${name}"; use one of: ${known.map((target) => target.name).join(', ')}`;
    throw new QuorateError('config', message);
  }
  return new Set(names);
}

function portsOf(chosen: GroupFlags): ConstructorParameters<typeof Resources>[0] {
  return {
    sql: chosen['sql-port'],
    http: chosen['http-port'],
    peer: chosen['peer-port'],
    postgres: chosen['postgres-port'] ?? 0,
    etcd: chosen['etcd-port'] ?? 0,
  };
}

function emptyResult(chosen: GroupFlags, command: readonly string[]): TargetsResult {
  const postgres = findInstallation(undefined);
  return {
    format: TARGETS_FORMAT,
    date: new Date().toISOString(),
    machine: describeMachine(),
    build: describeBuild(),
    versions: {
      PostgreSQL: typeof postgres === 'string' ? undefined : versionOf(`${postgres.bin}/postgres`),
      ...Object.fromEntries(['etcd', 'pgbench', 'sysbench'].map((name) => [name, versionOf(name)])),
    },
    command,
    repeat: chosen.repeat,
    seconds: chosen.seconds,
    warmUpSeconds: chosen.warmup,
    coldSeconds: chosen.cold,
    bars: [],
    violations: [],
  };
}
