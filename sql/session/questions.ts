/** Declares the questions that the SQL layers of the nodes ask each other. `peer-sessions.ts` answers them. */
import type { NodeScanCounts } from '../statistics/scan-counts.ts';
import type { PeerQuestion } from '../../base/kv/peer-question.ts';
import type { FirstRunsQuestion } from './conflicts/first-runs.ts';
import type { ReadSite } from './conflicts/learned-reads.ts';
import type { NodeView, SignalRequest, SignalResult } from '../activity/peer-sessions.ts';
import type {
  NumbersAnswer,
  NumbersQuestion,
  UnusedQuestion,
} from '../sequences/sequence-questions.ts';
import type { ReserveQuestion } from '../sequences/sequence-reserves.ts';
import type { ConflictStatsEntry } from './stats/conflict-stats.ts';
import type {
  NodeStatementStats,
  StatementSelection,
  StatementStatsFilter,
} from '../activity/statement-stats.ts';
import type { NodeStatusReport } from './session-api.ts';
import type { RunnerReport } from '../replication/subscriptions/subscription-runner.ts';
import type { ActiveSlotReport } from '../replication/slots/active-slots.ts';

function question<Request extends object, Reply>(
  declared: PeerQuestion<Request, Reply>,
): PeerQuestion<Request, Reply> {
  return declared;
}

export const QUESTIONS = {
  sessions: question<object, NodeView>({
    kind: 'sessions',
    purpose: "List the node's sessions and lock queues.",
  }),
  status: question<object, NodeStatusReport | undefined>({
    kind: 'status',
    timeoutMs: 3000,
    purpose: "Report the node's status, as `/status` does.",
  }),
  signal: question<SignalRequest, SignalResult>({
    kind: 'signal',
    purpose: 'Cancel or terminate a session.',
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
  scans: question<object, NodeScanCounts>({
    kind: 'scans',
    purpose: 'Report how often each table and index was scanned.',
  }),
  subscriptions: question<object, readonly RunnerReport[]>({
    kind: 'subscriptions',
    timeoutMs: 1500,
    purpose: 'Report the progress of the subscriptions that the node runs.',
  }),
  slots: question<object, readonly ActiveSlotReport[]>({
    kind: 'slots',
    timeoutMs: 3000,
    purpose: "Report the replication slots that the node's sessions hold.",
  }),
  readSites: question<{ readonly sites: readonly ReadSite[] }, true>({
    kind: 'read sites',
    purpose: 'Share which reads should take reservations.',
  }),
  firstRuns: question<FirstRunsQuestion, true>({
    kind: 'first runs',
    purpose: 'Announce that first executions of statements have begun or ended.',
  }),
  reserve: question<ReserveQuestion, Uint8Array | undefined>({
    kind: 'reserve',
    purpose: "Report how much of a sequence's reserve is used, and optionally close it.",
  }),
  releaseReserves: question<object, unknown>({
    kind: 'release reserves',
    purpose: 'Release all sequence reserves, because a node is shutting down.',
  }),
  numbers: question<NumbersQuestion, NumbersAnswer>({
    kind: 'numbers',
    // Longer than the leader may wait for the sequence's row lock, for the previous batch and for this one. Giving up
    // earlier would leave a gap. A request to a dead or partitioned leader fails as soon as the transport notices.
    timeoutMs: 25_000,
    purpose: "Get sequence values from the leader of the sequence's range.",
  }),
  unusedNumbers: question<UnusedQuestion, boolean>({
    kind: 'unused numbers',
    purpose: 'Return unused sequence values.',
  }),
};
