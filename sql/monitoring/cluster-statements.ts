/** Collects the statement statistics of all nodes that respond in time, and adds them up. */
import type { NodeId } from '../../base/ids.ts';
import { QUESTIONS } from '../session/questions.ts';
import type { SessionWith } from '../session/state/session-context.ts';
import { sumOfRuns } from '../activity/run-counts.ts';
import type { ReportedStatement } from '../activity/statement-entry.ts';
import { keyOf } from '../activity/statement-entry.ts';
import type {
  NodeStatementStats,
  StatementSelection,
  StatementStatsFilter,
} from '../activity/statement-stats.ts';

export type StatsContext = SessionWith<
  'options' | 'shared.env' | 'shared.kv' | 'shared.statementCounts'
>;

/**
 * Consoles poll, and collecting thousands of statements is expensive. They therefore share a large result for a time
 * that is about 100 times what collecting it took. Other sessions always get current numbers.
 */
const SHARED_FROM_ENTRIES = 500;
const SHARED_MS_PER_ENTRY = 3;
const SHARED_MS_MAX = 30_000;

interface NodeAnswer {
  readonly node: NodeId;
  readonly state: 'reporting' | 'no answer';
  readonly stats: NodeStatementStats | undefined;
}

export function statsOfNodes(
  { shared }: StatsContext,
  selection: StatementSelection,
): Promise<readonly NodeAnswer[]> {
  const { kv, statementCounts } = shared;
  const ask = async (node: NodeId): Promise<NodeAnswer> => {
    if (node === kv.nodeId)
      return { node, state: 'reporting', stats: statementCounts.report(selection) };
    const stats = await kv.peers.askPeer(node, QUESTIONS.statements, { selection });
    return { node, state: stats === undefined ? 'no answer' : 'reporting', stats };
  };
  const nodes = new Set([kv.nodeId, ...kv.nodes().map(({ nodeId }) => nodeId)]);
  return Promise.all(Array.from(nodes, ask));
}

export async function clusterStatements(
  ctx: StatsContext,
  selection: StatementSelection,
): Promise<readonly ReportedStatement[]> {
  const { statementCounts, env } = ctx.shared;
  const mayShare = selection === 'all' && ctx.options.isUntracked?.() === true;
  if (mayShare && statementCounts.consoleSnapshot !== undefined)
    return statementCounts.consoleSnapshot;
  const nodes = await statsOfNodes(ctx, selection);
  const all = sumOfNodes(nodes);
  const count = nodes.reduce((sum, { stats }) => sum + (stats?.entries.length ?? 0), 0);
  if (mayShare && count >= SHARED_FROM_ENTRIES) {
    statementCounts.consoleSnapshot = all;
    env.scheduler.after(Math.min(count * SHARED_MS_PER_ENTRY, SHARED_MS_MAX), () => {
      statementCounts.consoleSnapshot = undefined;
    });
  }
  return all;
}

function sumOfNodes(nodes: readonly NodeAnswer[]): readonly ReportedStatement[] {
  const sums = new Map<string, ReportedStatement>();
  for (const { stats } of nodes) {
    for (const each of stats?.entries ?? []) {
      const key = keyOf(each);
      const sum = sums.get(key);
      sums.set(key, sum === undefined ? each : merged(sum, each));
    }
  }
  return [...sums.values()];
}

/** The plan is that of the node on which the statement ran last. */
function merged(a: ReportedStatement, b: ReportedStatement): ReportedStatement {
  const [older, newer] = (a.lastMs ?? 0) <= (b.lastMs ?? 0) ? [a, b] : [b, a];
  return {
    ...a,
    total: sumOfRuns([a.total, b.total]),
    recent: (a.recent ?? b.recent) && sumOfRuns([a.recent, b.recent]),
    lastMs: newer.lastMs,
    failure: (a.failure?.atMs ?? 0) < (b.failure?.atMs ?? 0) ? b.failure : a.failure,
    plan: latestPlan(older, newer),
    suggestions: [...a.suggestions, ...b.suggestions],
  };
}

function latestPlan(
  older: ReportedStatement,
  { plan, lastMs }: ReportedStatement,
): ReportedStatement['plan'] {
  if (plan === undefined || older.plan === undefined) return plan ?? older.plan;
  // A node that has seen only the new plan does not know that it is new.
  const knownElsewhere = plan.text === older.plan.text ? older.plan.changedMs : lastMs;
  return { text: plan.text, changedMs: plan.changedMs ?? knownElsewhere };
}

export async function resetOnAllNodes(
  { shared }: StatsContext,
  place: StatementStatsFilter,
): Promise<void> {
  shared.statementCounts.reset(place);
  await shared.kv.peers.askPeers(QUESTIONS.resetStatements, { place });
}
