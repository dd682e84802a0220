/** Declares the calls with which a node's console collects the state of all nodes. */
import { call } from '../../../cluster/transport/peer-message.ts';
import type { FeedStatus } from '../../../base/kv/feed-status.ts';
import type { RecentError } from '../pgwire/client-statistics.ts';
import type { HistoryPoints, HistoryQuery } from '../history/metrics-history.ts';
import type { Reading } from './cluster-metrics.ts';
import type { NodeReport, RangeSelection } from './cluster-snapshot.ts';
import type { LedRange } from './reports/report.ts';

const COMMON = { timeoutMs: 1000, route: 'node to all' };

export const CONSOLE_MESSAGES = {
  report: call<RangeSelection, NodeReport>({
    ...COMMON,
    name: 'console.part',
    purpose: "Report the node's state and selected ranges.",
  }),
  reading: call<null, Reading>({
    ...COMMON,
    name: 'console.reading',
    purpose: "Report the node's metrics.",
  }),
  errors: call<null, readonly RecentError[]>({
    ...COMMON,
    name: 'console.errors',
    purpose: "List the errors that the node's SQL clients have recently received.",
  }),
  history: call<HistoryQuery, HistoryPoints>({
    ...COMMON,
    name: 'console.history',
    purpose: "Report a time window of the node's metrics history.",
  }),
  feeds: call<null, readonly FeedStatus[]>({
    ...COMMON,
    name: 'console.feeds',
    purpose: "List the node's open change feeds.",
  }),
  ranges: call<null, readonly LedRange[]>({
    ...COMMON,
    name: 'console.ranges',
    purpose: 'List the busiest and largest ranges that the node leads.',
  }),
};
