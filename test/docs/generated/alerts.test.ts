/** Generates docs/deploy/alerts.yml from the conditions and thresholds that `quorate doctor` uses. */
import path from 'node:path';
import { expect, it } from 'vitest';
import { FREE_BYTES_MIN } from '../../../cluster/placement/disk-space.ts';
import type { Condition, Severity } from '../../../src/app/admin/findings.ts';
import {
  CONDITIONS,
  ERROR_CONDITIONS,
  THRESHOLDS as T,
  errorConditionOf,
} from '../../../src/app/admin/findings.ts';
import {
  ERRORS_METRIC,
  HISTOGRAMS,
  STATUS_GAUGES,
  metricOf,
} from '../../../src/app/node/metrics.ts';
import { COUNTER_DESCRIPTIONS } from '../../../base/counter-descriptions.ts';
import { ERROR_CLASS_NAMES } from '../../../base/error-classes.ts';
import { ROOT } from '../../support/project-root.ts';

/** An expression, the time for which it must be true, and a summary. */
type Rule = readonly [
  condition: Condition,
  severity: Severity,
  expr: string,
  lasting: string,
  summary: string,
  /** A label that tells apart two rules with the same condition and severity. */
  cause?: string,
];

/** The conditions that need more than the metrics contain. */
const WITHOUT_RULE: readonly Condition[] = [
  'no-metrics',
  'no-redundancy',
  'shared-host',
  'catalog',
  'large-values',
];

const NODE = '{{ $labels.instance }}';
const PEER = 'node {{ $labels.node }}';
const SUBSCRIPTION = 'Subscription {{ $labels.subscription }} in database {{ $labels.database }}';
const BACKUP = 'The backup to {{ $labels.location }}';
const DURATION = '{{ $value | humanizeDuration }}';
const BYTES = '{{ $value | humanize1024 }}B';
const ERROR_WINDOW = `${T.errorWindowMs / 60_000}m`;
const SYNC = 'quorate:log_sync_seconds:median';
const LOOP_DELAY = 'quorate:loop_delay_seconds:mean';
const P95 = 'quorate:sql_response_seconds:p95';

const RECORDS: Readonly<Record<string, string>> = {
  [SYNC]: 'histogram_quantile(0.5, rate(quorate_log_sync_duration_seconds_bucket[2m])) >= 0',
  [LOOP_DELAY]: 'rate(quorate_loop_late_seconds_total[2m]) / rate(quorate_loop_samples_total[2m])',
  [P95]: `histogram_quantile(0.95, sum by (job, le) (rate(quorate_sql_response_duration_seconds_bucket[2m])))
    and sum by (job) (rate(quorate_sql_answers_total[2m])) * 60 >= ${T.latencyResponses}`,
};

const CPU_TIME =
  'rate(quorate_cpu_user_seconds_total[2m]) + rate(quorate_cpu_system_seconds_total[2m])';
const IS_STARVED = `(${CPU_TIME} < ${T.starvedShare} * rate(quorate_loop_busy_seconds_total[2m])
  or ${CPU_TIME} < ${T.starvedShare} * rate(quorate_loop_late_seconds_total[2m]))`;
const IS_SLOW_DISK = `${SYNC} >= ${T.syncMs / 1000} and ${SYNC} > ${T.syncLoopDelays} * ${LOOP_DELAY}`;
const IS_VERY_SLOW_DISK = `${SYNC} >= ${T.syncAloneMs / 1000}
  or ${SYNC} >= on (job) group_left () ${T.syncRatio} * quantile by (job) (0.25, ${SYNC})
  or ${SYNC} >= ${T.syncRatio} * quantile_over_time(0.5, ${SYNC}[1d])`;
const SLOW_DISK = `The disk of ${NODE} takes ${DURATION} to sync the Raft log.`;
const SLOW_RESPONSES = `5 % of the requests take longer than ${DURATION}. See the Statements tab of the console.`;

// prettier-ignore
const RULES: readonly Rule[] = [
  ['node-down', 'warning', 'up == 0 and on (job, instance) max_over_time(quorate_ready[1d])', '1m', `${NODE} does not answer.`],
  ['node-down', 'critical', 'max by (job) (up) == 0 and on (job) max_over_time(quorate_ready[1d])', '1m', 'No node answers.'],
  ['node-not-ready', 'warning', 'quorate_ready == 0', '2m', `${NODE} cannot serve SQL clients.`],
  ['no-quorum', 'critical', 'quorate_ranges_stuck > 0', '1m', `${NODE} has no quorum for {{ $value }} of its ranges.`],
  ['under-replicated', 'warning', 'quorate_ranges_short > 0 unless quorate_ranges_stuck > 0', '2m', `Replicas are missing for {{ $value }} of the ranges that ${NODE} leads.`],
  ['partition', 'warning', 'quorate_peer_up == 0 and on (job, node) quorate_node_info', '1m', `${NODE} cannot reach ${PEER}, which is running.`],
  ['hung-disk', 'warning', `quorate_log_stall_seconds >= ${T.diskStallMs / 1000} or quorate_state_stall_seconds >= ${T.stateStallMs / 1000}`, '0m', `The disk of ${NODE} has not completed a write for ${DURATION}.`],
  ['slow-disk', 'warning', `${IS_SLOW_DISK} and (${IS_VERY_SLOW_DISK})`, '1m', SLOW_DISK],
  ['slow-disk', 'notice', `${IS_SLOW_DISK} unless (${IS_VERY_SLOW_DISK})`, '1m', SLOW_DISK],
  ['disk-full', 'warning', 'quorate_disk_full > 0', '1m', `The disk of ${NODE} is full, so its replicas fall behind. Free some space on it, or enlarge it.`],
  ['disk-space', 'warning', `quorate_disk_free_bytes < ${FREE_BYTES_MIN} or (quorate_disk_free_bytes < ${T.diskFreeBytes}
    and quorate_disk_free_bytes < ${T.diskFreeShare} * quorate_disk_size_bytes)`, '1m', `${NODE} has only ${BYTES} of free disk space.`],
  ['disk-filling', 'warning', `predict_linear(quorate_disk_free_bytes[1h], ${T.diskFullInMs / 1000}) < 0
    and quorate_disk_free_bytes < ${T.diskFillingShare} * quorate_disk_size_bytes`, '10m', `The disk of ${NODE} will be full within ${T.diskFullInMs / 3_600_000} hours.`],
  ['log-lines-dropped', 'warning', 'quorate_log_lines_dropped_total > 0', '0m', `${NODE} could not write to its log file.`],
  ['memory', 'warning', `quorate_memory_resident_bytes > ${T.memoryShare} * quorate_memory_budget_bytes`, '2m', `${NODE} uses ${BYTES} of memory, which is near its budget.`],
  ['cpu', 'warning', `${LOOP_DELAY} > ${T.loopDelayMs / 1000} unless ${IS_STARVED}`, '2m', `The event loop of ${NODE} lags by ${DURATION}, because its own work overloads its CPU.`],
  ['cpu', 'warning', `${LOOP_DELAY} > ${T.loopDelayMs / 1000} and ${IS_STARVED}`, '2m', `The event loop of ${NODE} lags by ${DURATION}, because it is starved of CPU time. Check the load of its host.`, 'starved'],
  ...repeatedRules('stalls', 'quorate_loop_stall_seconds_total', T.stallMs / 1000, `The event loop of ${NODE} has stalled. Check the CPU load of its host.`),
  ...repeatedRules('elections', 'quorate_raft_elections_total', 1, 'Ranges have lost their leaders. Run "quorate doctor".', 'sum by (job) '),
  ['outage', 'warning', `sum by (job) (increase(quorate_sql_unavailable_total[${ERROR_WINDOW}])) > 0`, '0m', 'Requests have failed because a range had no reachable leader. Run "quorate doctor".'],
  ['connections', 'warning', `quorate_clients > ${T.connectionShare} * quorate_clients_max`, '1m', `${NODE} has {{ $value }} clients, which is near its limit.`],
  ['replication-lag', 'warning', `max by (job, node) (quorate_replication_lag_seconds) > ${T.replicationLagMs / 1000}
    and on (job, node) quorate_node_info`, '1m', `The replicas of ${PEER} are ${DURATION} behind their leaders.`],
  ['clock-offset', 'warning', `quorate_peer_clock_ahead_seconds - quorate_peer_round_trip_seconds / 2 > ${T.clockOffsetMs / 1000}`, '2m', `The clock of ${PEER} is ${DURATION} ahead of the clock of ${NODE}.`],
  ['clock-gap', 'warning', `max by (job) (quorate_clock_gap_seconds) > ${T.clockGapMs / 1000}`, '1m', `The cluster's clock is ${DURATION} ahead of the wall clocks. Run "quorate doctor".`],
  ['slow-network', 'warning', `quorate_peer_round_trip_seconds > ${T.roundTripMs / 1000}`, '2m', `A round trip from ${NODE} to ${PEER} takes ${DURATION}.`],
  ['lock-wait', 'warning', `quorate_longest_lock_wait_seconds >= ${T.lockWaitMs / 1000}`, '0m', `A client of ${NODE} has waited for a lock for ${DURATION}. Run "quorate doctor" to find the blocker.`],
  ['old-transaction', 'notice', `quorate_oldest_transaction_age_seconds >= ${T.transactionAgeMs / 1000}`, '0m', `A transaction on ${NODE} has been open for ${DURATION}. Run "quorate doctor" to find its session.`],
  ['missing-index', 'notice', `sum by (job) (rate(quorate_sql_index_misses_total[5m])) * 60 >= ${T.indexMissesPerMinute}`, '5m', 'Statements keep reading rows that an index would skip. See pg_stat_index_suggestions.'],
  ['high-latency', 'warning', `${P95} > ${T.latencyWarningMs / 1000}`, '2m', SLOW_RESPONSES],
  ['high-latency', 'notice', `${P95} > ${T.latencyNoticeMs / 1000} <= ${T.latencyWarningMs / 1000}`, '2m', SLOW_RESPONSES],
  ...errorRules(),
  ['backup-failing', 'warning', 'max by (job) (quorate_backup_jobs_failing) > 0', '1m', 'A backup job has an error. Run "quorate backup jobs".'],
  ['backup-behind', 'warning', behind('quorate_backup_restorable_age_seconds'), '1m', `${BACKUP} is ${DURATION} behind.`],
  ['feed-behind', 'warning', behind('quorate_backup_feed_lag_seconds'), '1m', `${BACKUP} has a change feed that is ${DURATION} behind.`],
  ['subscription-stopped', 'warning', subscriptionIn('stopped'), '0m', `${SUBSCRIPTION} has stopped after an error. Run "quorate doctor".`],
  ['subscription-retrying', 'warning', subscriptionIn('retrying'), '1m', `${SUBSCRIPTION} is retrying after an error. Run "quorate doctor".`],
  ['subscription-behind', 'warning', `max by (job, database, subscription) (quorate_subscription_lag_seconds) > ${T.subscriptionLagMs / 1000}`, '1m', `${SUBSCRIPTION} is ${DURATION} behind its publisher.`],
  ['node-warning', 'warning', 'quorate_warnings > 0', '1m', `${NODE} has a warning, such as an expiring certificate or replication slot. Run "quorate doctor".`],
];

/** A notice if the counter has grown by `from`, and a warning if it has done so in several different minutes. */
function repeatedRules(
  id: Condition,
  counter: string,
  from: number,
  summary: string,
  sum = '',
): Rule[] {
  const growth = (window: string): string => `${sum}(increase(${counter}[${window}]))`;
  const isWarning = `count_over_time((${growth('1m')} > 0)[${ERROR_WINDOW}:1m]) >= ${T.repeatedMinutes}`;
  return [
    [id, 'warning', isWarning, '0m', summary],
    [id, 'notice', `${growth(ERROR_WINDOW)} >= ${from}\nunless ${isWarning}`, '0m', summary],
  ];
}

function subscriptionIn(state: string): string {
  return `max by (job, database, subscription) (quorate_subscription_info{state="${state}"}) > 0`;
}

function behind(metric: string): string {
  return `min by (job, location) (${metric}) > ${T.backupLagMs / 1000}
    and on (job, location) quorate_backup_job_info{kind="continuous"}`;
}

function errorRules(): Rule[] {
  return ERROR_CONDITIONS.flatMap(({ id, noticeFrom, warningFrom, remedy }): Rule[] => {
    const classes = ERROR_CLASS_NAMES.filter((name) => errorConditionOf(name) === id).join('|');
    const errors = `sum by (job) (increase(${ERRORS_METRIC.name}{class=~"${classes}"}[${ERROR_WINDOW}]))`;
    const summary = `{{ $value | printf "%.0f" }} requests failed in the last ${T.errorWindowMs / 60_000} minutes: ${remedy}.`;
    const isNotice = `${errors} >= ${noticeFrom}`;
    if (warningFrom === undefined) return [[id, 'notice', isNotice, '0m', summary]];
    const responses = `sum by (job) (increase(quorate_sql_answers_total[${ERROR_WINDOW}]))`;
    const share = warningFrom.share === 0 ? '' : `\n>= ${warningFrom.share} * ${responses}`;
    const isWarning = `${errors} >= ${warningFrom.count}${share}`;
    return [
      [id, 'warning', isWarning, '0m', summary],
      [id, 'notice', `${isNotice}\nunless ${isWarning}`, '0m', summary],
    ];
  });
}

function exprLines(expr: string): string[] {
  return ['  expr: |', ...expr.split('\n').map((line) => `    ${line.trim()}`)];
}

function alertLines([condition, severity, expr, lasting, summary, cause]: Rule): string[] {
  const name = `quorate-${condition}`.replaceAll(/(?:^|-)(\w)/g, (_, letter: string) =>
    letter.toUpperCase(),
  );
  return [
    `- alert: ${name}`,
    ...exprLines(expr),
    ...(lasting === '0m' ? [] : [`  for: ${lasting}`]),
    `  labels: { condition: ${condition}, severity: ${severity}${cause === undefined ? '' : `, cause: ${cause}`} }`,
    '  annotations:',
    '    summary: |-',
    `      ${summary}`,
  ];
}

const YAML = [
  '# Prometheus alert rules for the conditions that "quorate doctor" and the console report. Give each cluster its own',
  '# job, and a scrape interval of at most 30 s. This file is generated: "npm run docs" rewrites it.',
  'groups:',
  '  - name: quorate',
  '    rules:',
  ...[
    ...Object.entries(RECORDS).flatMap(([name, expr]) => [`- record: ${name}`, ...exprLines(expr)]),
    ...RULES.flatMap(alertLines),
  ].map((line) => `      ${line}`),
  '',
].join('\n');

it('docs/deploy/alerts.yml is up to date', async () => {
  await expect(YAML, 'run "npm run docs"').toMatchFileSnapshot(
    path.join(ROOT, 'docs/deploy/alerts.yml'),
  );
});

it('every condition has an alert rule', () => {
  const missing = CONDITIONS.filter((id) => !RULES.some(([condition]) => condition === id));
  expect(missing).toEqual(WITHOUT_RULE);
});

it('the rules use only metrics that exist', () => {
  const known = new Set([
    ERRORS_METRIC.name,
    ...STATUS_GAUGES.map(([name]) => name),
    ...HISTOGRAMS.map(({ name }) => `${name}_bucket`),
    ...Object.values(COUNTER_DESCRIPTIONS).flatMap((topic) =>
      Object.keys(topic).map((name) => metricOf(name).name),
    ),
  ]);
  expect(YAML.match(/\bquorate_\w+/g)?.filter((name) => !known.has(name))).toEqual([]);
});
