/** Diagnoses what the SQL clients of the whole cluster have recently experienced: errors and slow responses. */
import { BUCKET_BOUNDS_MS, quantileMs, totalOf } from '../../../base/duration-histogram.ts';
import { ERROR_CLASS_NAMES, describeErrorClass } from '../../../base/error-classes.ts';
import type { Finding } from './findings.ts';
import { ERROR_CONDITIONS, THRESHOLDS, errorConditionOf, formatDuration } from './findings.ts';
import type { NodeStatus, RecentStatus } from './status.ts';

const CLASSES_NAMED_MAX = 3;

export function clientFindings(nodes: readonly NodeStatus[]): readonly Finding[] {
  const recents = nodes.flatMap(({ recent }) => recent ?? []);
  return [...indexFindings(recents), ...latencyFindings(recents), ...errorFindings(recents)];
}

function indexFindings(recents: readonly RecentStatus[]): readonly Finding[] {
  const count = totalOf(recents.map(({ indexMisses = 0 }) => indexMisses));
  if (count < THRESHOLDS.indexMissesPerMinute) return [];
  const text = `${count} statements in the last minute read many rows that an index would have skipped: the console's Statements tab and pg_stat_index_suggestions name the index`;
  return [{ id: 'missing-index', severity: 'notice', text }];
}

function latencyFindings(recents: readonly RecentStatus[]): readonly Finding[] {
  const counts = [...BUCKET_BOUNDS_MS, Infinity].map((_, bucket) =>
    totalOf(recents.map(({ responseTimes }) => responseTimes[bucket] ?? 0)),
  );
  const ms = quantileMs(counts, 0.95) ?? 0;
  if (totalOf(counts) < THRESHOLDS.latencyResponses || ms <= THRESHOLDS.latencyNoticeMs) return [];
  const severity = ms > THRESHOLDS.latencyWarningMs ? 'warning' : 'notice';
  const text = `5 % of the requests in the last minute took longer than ${formatDuration(ms)}: the console's Statements tab shows where the time goes`;
  return [{ id: 'high-latency', severity, text }];
}

function errorFindings(recents: readonly RecentStatus[]): readonly Finding[] {
  const responses = totalOf(recents.map((recent) => recent.responses));
  const counted = ERROR_CLASS_NAMES.map((name) => {
    return { name, count: totalOf(recents.map(({ errors }) => errors[name] ?? 0)) };
  }).sort((a, b) => b.count - a.count);
  return ERROR_CONDITIONS.flatMap(({ id, noticeFrom, warningFrom, remedy }): Finding[] => {
    const own = counted.filter(({ name, count }) => count > 0 && errorConditionOf(name) === id);
    const total = totalOf(own.map(({ count }) => count));
    if (total < noticeFrom) return [];
    const isWarning =
      warningFrom !== undefined &&
      total >= Math.max(warningFrom.count, responses * warningFrom.share);
    const named = own
      .slice(0, CLASSES_NAMED_MAX)
      .map(({ name, count }) => describeErrorClass(name) + (own.length > 1 ? `: ${count}` : ''));
    const more = own.length > CLASSES_NAMED_MAX ? ', and others' : '';
    const failed = `${total} ${total === 1 ? 'request' : 'requests'} failed`;
    const text = `${failed} in the last ${formatDuration(THRESHOLDS.errorWindowMs)} (${named.join(', ')}${more}): ${remedy}`;
    return [{ id, severity: isWarning ? 'warning' : 'notice', text }];
  });
}
