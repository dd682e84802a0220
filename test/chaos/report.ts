/** Judges and formats the rounds of a chaos run. */
import type { Write } from './probe-log.ts';
import type { Measured } from './rounds.ts';
import { RECOVERY_MAX_MS, describeRoutes } from './rounds.ts';

const HEAD = [
  'fault',
  'rounds',
  'write pause',
  'errors on serving nodes',
  'errors on lost nodes',
  '/ready 503 after',
  'recovery',
];

/** The most time that a share of a fault's rounds may pause the writes through the other nodes. */
const FAILOVER_TARGETS = [
  { name: 'leader killed', share: 0.5, mostMs: 1000 },
  { name: 'leader killed', share: 0.99, mostMs: 2000 },
  { name: 'leader stopped', share: 0.5, mostMs: 2500 },
];
/** Fewer rounds say too little about a quantile. */
const FAILOVER_ROUNDS_MIN = 20;

/** Judges the write pauses of the faults that have had enough rounds. */
export function failoversOf(rounds: readonly Measured[]): { line: string; isMet: boolean }[] {
  return FAILOVER_TARGETS.flatMap(({ name, share, mostMs }) => {
    const own = rounds.filter(({ injection }) => injection.name === name);
    if (own.length < FAILOVER_ROUNDS_MIN) return [];
    const pauses = own.map(({ pauseMs = Infinity }) => pauseMs).sort((a, b) => a - b);
    const ms = Math.round(quantile(pauses, share));
    const line = `${name}: ${share * 100}% of ${own.length} rounds paused for at most ${ms} ms (target: ${mostMs} ms)`;
    return { line, isMet: ms <= mostMs };
  });
}

/** Returns the promises that a round has broken. The short form does not judge times. */
export function problemsOf(round: Measured, isShort: boolean): string[] {
  const { injection, unserved, unreadyMs, pauseMs = 0, recoveryMs, relapseMs } = round;
  const isSlow = (ms: number): boolean => !isShort && ms > RECOVERY_MAX_MS;
  return [
    unserved.length > 0 && `no write during the fault ${describeRoutes(unserved)}`,
    unreadyMs === Infinity && 'a node without a majority stayed ready',
    unreadyMs !== undefined &&
      round.lostFailures.some(({ startMs, endMs }) => isSlow(endMs - startMs)) &&
      `a node without a majority did not answer within ${seconds(RECOVERY_MAX_MS)}`,
    isSlow(pauseMs) && `the other nodes paused for ${seconds(pauseMs)}`,
    injection.kind !== 'restart' &&
      isSlow(recoveryMs) &&
      `the recovery took ${seconds(recoveryMs)}`,
    isSlow(relapseMs) && `writes paused again for ${seconds(relapseMs)}`,
  ].flatMap((problem) => (problem === false ? [] : `${injection.name}: ${problem}`));
}

export function lineOf(round: Measured): string {
  const { injection, pauseMs, servingFailures, lostFailures, unreadyMs } = round;
  const { name, words, lostRanges = [] } = injection;
  const parts = [
    `${name}: ${words}`,
    lostRanges.length > 0 && `ranges without a majority: ${lostRanges.join(', ')}`,
    pauseMs !== undefined && `write pause ${seconds(pauseMs)}`,
    servingFailures.length > 0 && `errors on serving nodes: ${countsOf(servingFailures)}`,
    lostFailures.length > 0 && `errors on lost nodes: ${countsOf(lostFailures)}`,
    unreadyMs !== undefined && `/ready 503 after ${seconds(unreadyMs)}`,
    `recovery ${seconds(round.recoveryMs)}`,
    `longest pause afterwards ${seconds(round.relapseMs)}`,
  ];
  return parts.filter((part) => part !== false).join('; ');
}

/** Returns a Markdown table with a row for each name that has a round, and its legend. */
export function tableOf(
  names: readonly string[],
  rounds: readonly Measured[],
  probeMs: number,
): string {
  const rows = names.flatMap((name) => {
    const own = rounds.filter(({ injection }) => injection.name === name);
    return own.length === 0 ? [] : [rowOf(name, own)];
  });
  const widths = HEAD.map((head, i) => Math.max(head.length, ...rows.map((row) => row[i]!.length)));
  const lines = [HEAD, widths.map((width) => '-'.repeat(width)), ...rows].map(
    (row) => `| ${row.map((cell, i) => cell.padEnd(widths[i]!)).join(' | ')} |`,
  );
  return `
${lines.join('\n')}

Times are the median and the maximum of the rounds. They include up to ${2 * probeMs} ms between probes.
Serving nodes reach a majority, directly or through another node. Lost nodes are cut off, killed, paused or broken.
The write pause is the longest time during the fault in which a serving node committed nothing on some range.
Ranges that have most of their replicas on lost nodes are left out of it.
Errors are those of single-row writes and their logins, with the longest wait for an SQLSTATE.
"No answer" is a write that waited for 6 s.
Recovery lasts from the end of the fault until a new write has committed on every range through every node.
Forgotten connections never work again, so their recovery counts from the moment at which they are forgotten.
A kill ends when the new process is spawned, so its recovery includes the startup. A pause ends with SIGCONT.
Every write pause, and every recovery without a startup, must stay within ${seconds(RECOVERY_MAX_MS)}.
`;
}

function rowOf(name: string, rounds: readonly Measured[]): string[] {
  return [
    name,
    String(rounds.length),
    spreadOf(rounds.map(({ pauseMs }) => pauseMs)),
    errorsOf(rounds.flatMap(({ servingFailures }) => servingFailures)),
    errorsOf(rounds.flatMap(({ lostFailures }) => lostFailures)),
    spreadOf(rounds.map(({ unreadyMs }) => unreadyMs)),
    spreadOf(rounds.map(({ recoveryMs }) => recoveryMs)),
  ];
}

function spreadOf(times: readonly (number | undefined)[]): string {
  const sorted = times.filter((ms) => ms !== undefined).sort((a, b) => a - b);
  if (sorted.length === 0) return '-';
  return `${seconds(quantile(sorted, 0.5))} / ${seconds(quantile(sorted, 1))}`;
}

function errorsOf(failures: readonly Write[]): string {
  if (failures.length === 0) return '-';
  const waits = failures
    .filter(({ error = '' }) => /^\d/.test(error))
    .map(({ startMs, endMs }) => endMs - startMs);
  const kinds = kindsOf(failures).join(', ');
  return waits.length === 0
    ? kinds
    : `${kinds} (${seconds(waits.reduce((a, b) => Math.max(a, b)))})`;
}

function countsOf(failures: readonly Write[]): string {
  return kindsOf(failures)
    .map((kind) => `${failures.filter(({ error }) => error === kind).length} x ${kind}`)
    .join(', ');
}

function kindsOf(failures: readonly Write[]): string[] {
  return [...new Set(failures.flatMap(({ error }) => error ?? []))].sort();
}

/** Returns the nearest-rank quantile of sorted values. */
function quantile(sorted: readonly number[], share: number): number {
  return sorted[Math.max(0, Math.ceil(sorted.length * share) - 1)] ?? 0;
}

export function seconds(ms: number): string {
  return ms === Infinity ? 'never' : `${(ms / 1000).toFixed(1)} s`;
}
