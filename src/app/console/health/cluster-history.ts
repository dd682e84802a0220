/** Collects one time window of the metrics history from all nodes. */
import type { HistoryPoints, HistoryQuery } from '../../history/metrics-history.ts';
import { chartsOf } from './charts.ts';
import type { ClusterHistory, WindowName } from './health-api.ts';
import { WINDOWS } from './health-api.ts';

export type AskHistory = (node: number, query: HistoryQuery) => Promise<HistoryPoints | undefined>;

/** The rates of an interval that has only just begun would be erratic. */
const SHOWN_AFTER_MS = 2000;

/** Intervals start at multiples of the step, so that old points keep their values from one request to the next. */
export async function clusterHistoryOf(
  window: WindowName,
  wallMs: number,
  members: readonly number[],
  ask: AskHistory,
): Promise<ClusterHistory> {
  const { stepMs, count } = WINDOWS[window];
  const endMs = Math.ceil((wallMs - SHOWN_AFTER_MS) / stepMs) * stepMs;
  const query = { stepMs, count, endInMs: endMs - wallMs };
  const nodes = await Promise.all(
    members.map(async (node) => ({ node, points: await ask(node, query) })),
  );
  return {
    window,
    startMs: endMs - count * stepMs,
    stepMs,
    missing: nodes.flatMap(({ node, points }) => (points === undefined ? node : [])),
    charts: chartsOf(nodes, count),
  };
}
