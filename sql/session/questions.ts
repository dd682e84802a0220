/** The questions with which nodes exchange their status and statistics. answer-peers.ts answers most of them. */
import type { NodeUsage, UsagePart } from '../statistics/usage-counts.ts';
import type { TableEvidence } from '../../base/contention/contention-tracker.ts';
import type { ConflictStatsEntry } from './stats/conflict-stats.ts';
import type {
  NodeStatementStats,
  StatementSelection,
  StatementStatsFilter,
} from '../activity/statement-stats.ts';
import type { NodeStatusReport, SqlAddress } from './session-api.ts';
import { question } from '../../base/kv/peer-question.ts';
import type { Key } from '../../base/span.ts';

export const QUESTIONS = {
  status: question<object, NodeStatusReport | undefined>({
    kind: 'status',
    timeoutMs: 3000,
    purpose: "Report the node's status, as `/status` does.",
  }),
  sqlAddress: question<object, SqlAddress | undefined>({
    kind: 'sql address',
    purpose: 'Report where SQL clients can reach the node.',
  }),
  statements: question<{ readonly selection: StatementSelection }, NodeStatementStats>({
    kind: 'statements',
    timeoutMs: 1500,
    purpose: 'Report statement statistics.',
  }),
  resetStatements: question<{ readonly place: StatementStatsFilter }, true>({
    kind: 'reset statements',
    purpose: 'Reset statement statistics.',
  }),
  conflicts: question<object, readonly ConflictStatsEntry[]>({
    kind: 'conflicts',
    purpose: 'Report conflict statistics.',
  }),
  resetConflicts: question<object, true>({
    kind: 'reset conflicts',
    purpose: 'Reset conflict statistics.',
  }),
  scans: question<{ readonly part?: UsagePart | undefined }, NodeUsage>({
    kind: 'scans',
    purpose: 'Report the counts of scans, rows or transactions.',
  }),
  readSites: question<{ readonly sites: readonly TableEvidence[] }, true>({
    kind: 'read sites',
    purpose: 'Share the tables whose writes must wait for their locks.',
  }),
  openTransactions: question<object, readonly Key[]>({
    kind: 'open transactions',
    purpose: 'Report the running transactions that have an id.',
  }),
};
