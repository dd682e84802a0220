/** The common part of the commands that measure benchmark targets: selection, the result file and the final table. */
import process from 'node:process';
import { QuorateError } from '../../base/errors.ts';
import { cannotDelay, describeLatency, latencyOf } from '../driver/latency.ts';
import { describeRun } from '../driver/machine.ts';
import type { PeersFlags } from '../flags/target-flags.ts';
import { findInstallation } from '../peers/postgres.ts';
import { versionOf } from '../peers/programs.ts';
import type { TargetsResult } from '../result-file.ts';
import { TARGETS_FORMAT, writeResult } from '../result-file.ts';
import type { RunnerFlags } from '../runner.ts';
import { withRunner } from '../runner.ts';
import { print, reportViolations } from '../table.ts';
import type { BenchmarkTargetResult, Group } from './benchmark-target.ts';
import { formatBenchmarkTargets, formatDetails } from './report.ts';
import type { Schedule } from './run-groups.ts';
import { runGroup } from './run-groups.ts';

type TargetFlags = RunnerFlags & Schedule & Pick<PeersFlags, 'only' | 'out'> & { cold?: number };

/** Returns the exit code. The result file is written after each group, so that an interrupted run keeps those. */
export async function runAndReport(
  offered: readonly Group[],
  flags: TargetFlags,
  command: readonly string[],
): Promise<number> {
  const { only, out, repeat, seconds, warmup } = flags;
  const groups = only === undefined ? offered : selectTargets(offered, only);
  const latency = latencyOf(flags);
  const unfair = groups.flat().find(({ peer }) => /PostgreSQL|etcd|loopback/.test(peer));
  if (latency !== undefined && unfair !== undefined) {
    throw cannotDelay(
      `the other side of ${unfair.name} (${unfair.peer})`,
      'use --baseline, or --only with targets that compare Quorate with itself, such as transfers',
    );
  }
  const bars: BenchmarkTargetResult[] = [];
  const violations: string[] = [];
  const run = { ...describeRun(command), versions: peerVersions() };
  const times = { repeat, seconds, warmUpSeconds: warmup, coldSeconds: flags.cold };
  const save = (minutes?: number): void => {
    if (out === undefined) return;
    writeResult(out, { format: TARGETS_FORMAT, ...run, ...times, bars, violations, minutes });
  };
  // A bad path must fail before an hour of measuring.
  save();
  print(`${repeat} repetitions of ${seconds} s, after ${warmup} s of warm-up`);
  if (latency !== undefined) print(`with ${describeLatency(latency)}`);
  for (const group of groups) {
    // Each group has its own servers, so that it cannot affect the next one.
    const result = await withRunner(flags, (runner) => runGroup(group, runner, flags));
    bars.push(...result.targets);
    violations.push(...result.violations);
    save();
  }
  save(Math.ceil((Date.now() - Date.parse(run.date)) / 60_000));
  process.stdout.write(`${formatDetails(bars)}\n${formatBenchmarkTargets(bars)}`);
  return reportViolations(violations);
}

/** Returns whether a word of `--only` selects a target. For example, `tpcb` selects `tpcb-c16`. */
export function selects(word: string, name: string): boolean {
  return name === word || name.startsWith(`${word}-`);
}

export function selectTargets(groups: readonly Group[], only: string): Group[] {
  const known = groups.flat().map(({ name }) => name);
  const words = only.split(',').map((word) => word.trim());
  const unknown = words.find((word) => !known.some((name) => selects(word, name)));
  if (unknown !== undefined) {
    const message = `unknown benchmark "${unknown}"; use one of: ${known.join(', ')}`;
    throw new QuorateError('config', message);
  }
  return groups.map((group) =>
    group.filter(({ name }) => words.some((word) => selects(word, name))),
  );
}

function peerVersions(): TargetsResult['versions'] {
  const postgres = findInstallation(undefined);
  return {
    PostgreSQL: typeof postgres === 'string' ? undefined : versionOf(`${postgres.bin}/postgres`),
    ...Object.fromEntries(['etcd', 'pgbench', 'sysbench'].map((name) => [name, versionOf(name)])),
  };
}
