/** Diagnoses lock waits and old transactions. A waiter and its blocker may be in the reports of different nodes. */
import type { SessionStatus } from '../../../base/open-transactions.ts';
import type { Finding } from './findings.ts';
import { THRESHOLDS, aboutNode, formatDuration } from './findings.ts';
import type { NodeStatus } from './status.ts';

const BLOCKERS_NAMED_MAX = 5;
const BLOCKERS_QUERY =
  'SELECT pid, pg_blocking_pids(pid) FROM pg_stat_activity WHERE wait_event IS NOT NULL';

interface Session extends SessionStatus {
  readonly node: number;
}

/** A session, or the id of a lock owner whose session no node reports. */
type Party = Session | string;

interface Wait {
  /** Undefined for the earlier waits that a leader remembers. `waitedMs` is then the time since the first began. */
  readonly waiter: Party | undefined;
  readonly waitedMs: number;
}

export function transactionFindings(nodes: readonly NodeStatus[]): readonly Finding[] {
  return [...lockWaitFindings(nodes), ...nodes.flatMap(oldTransactionFindings)];
}

function lockWaitFindings(nodes: readonly NodeStatus[]): readonly Finding[] {
  const blocked = [...waitsByBlocker(nodes)].sort(([, a], [, b]) => longest(b) - longest(a));
  const named = blocked
    .flatMap(([blocker, waits]) => (typeof blocker === 'string' ? [] : { blocker, waits }))
    .slice(0, BLOCKERS_NAMED_MAX);
  const others = blocked
    .filter(([party]) => !named.some(({ blocker }) => blocker === party))
    .flatMap(([, waits]) => waits);
  const findings = named.map(({ blocker, waits }): Finding => {
    const { pid, node, state, transactionAgeMs: ageMs } = blocker;
    const age = ageMs === undefined ? '' : `, transaction open for ${formatDuration(ageMs)}`;
    const text = `${describeWaits(waits)}, blocked by session ${pid} on node ${node} (${state}${age}): ${howToEnd(pid)}`;
    return { id: 'lock-wait', severity: 'warning', node, text };
  });
  if (others.length === 0) return findings;
  const whom = named.length === 0 ? 'a session that no queried node reports' : 'further sessions';
  const text = `${describeWaits(others)}, blocked by ${whom}: find the blockers with "${BLOCKERS_QUERY}", and end one with pg_terminate_backend()`;
  return [...findings, { id: 'lock-wait', severity: 'warning', text }];
}

/** Attributes each wait to the sessions at the head of its chain of waits, because ending others would not help. */
function waitsByBlocker(nodes: readonly NodeStatus[]): ReadonlyMap<Party, readonly Wait[]> {
  const sessions = new Map<string, Session>();
  for (const { nodeId, transactions } of nodes) {
    for (const each of transactions?.sessions ?? []) {
      const session = { ...each, node: nodeId };
      for (const id of each.ids) sessions.set(id, session);
    }
  }
  const partyOf = (id: string): Party => sessions.get(id) ?? id;
  const groups = nodes
    .flatMap(({ transactions }) => transactions?.lockWaits ?? [])
    .map(({ holders, waiters }) => ({
      holders: holders.map(partyOf),
      waits: waiters.map(({ id, waitedMs }): Wait => ({ waiter: partyOf(id), waitedMs })),
    }));
  const edges = Map.groupBy(
    groups.flatMap(({ holders, waits }) => waits.map(({ waiter }) => ({ waiter, holders }))),
    ({ waiter }) => waiter,
  );
  // A blocker without a session has probably ended.
  const recent = nodes
    .flatMap(({ blockers }) => blockers ?? [])
    .filter(({ id }) => sessions.has(id))
    .map(({ id, firstWaitAgeMs }) => ({
      holders: [partyOf(id)],
      waits: [{ waiter: undefined, waitedMs: firstWaitAgeMs }],
    }));
  const byBlocker = new Map<Party, readonly Wait[]>();
  for (const { holders, waits } of [...groups, ...recent]) {
    // The loop also visits the parties that it adds.
    const reached = new Set(holders);
    for (const party of reached) {
      for (const next of edges.get(party)?.flatMap((edge) => edge.holders) ?? []) reached.add(next);
    }
    const heads = [...reached].filter((party) => !edges.has(party));
    // The nodes report at different times, so their waits can form a cycle.
    for (const blocker of heads.length > 0 ? heads : new Set(holders)) {
      const reported = waits.filter(
        ({ waitedMs }) => waitedMs >= THRESHOLDS.lockWaitMs || isIdle(blocker),
      );
      if (reported.length > 0)
        byBlocker.set(blocker, [...(byBlocker.get(blocker) ?? []), ...reported]);
    }
  }
  return byBlocker;
}

function isIdle(party: Party): boolean {
  return typeof party !== 'string' && (party.idleMs ?? 0) >= THRESHOLDS.idleBlockerMs;
}

function longest(waits: readonly Wait[]): number {
  return waits.reduce((ms, { waitedMs }) => Math.max(ms, waitedMs), 0);
}

function describeWaits(waits: readonly Wait[]): string {
  const current = waits.filter(({ waiter }) => waiter !== undefined);
  const count = new Set(current.map(({ waiter }) => waiter)).size;
  if (count === 0)
    return `statements have waited for locks in the last ${formatDuration(longest(waits))}`;
  const time = formatDuration(longest(current));
  return count === 1
    ? `1 session has waited for a lock for ${time}`
    : `${count} sessions have waited for locks for up to ${time}`;
}

function oldTransactionFindings({ nodeId, transactions }: NodeStatus): readonly Finding[] {
  const [oldest, ...others] = (transactions?.sessions ?? [])
    .map(({ pid, state, transactionAgeMs = 0 }) => ({ pid, state, ageMs: transactionAgeMs }))
    .filter(({ ageMs }) => ageMs >= THRESHOLDS.transactionAgeMs)
    .sort((a, b) => b.ageMs - a.ageMs);
  if (oldest === undefined) return [];
  const { pid, state, ageMs } = oldest;
  const among =
    others.length === 0
      ? ''
      : `, the oldest of ${others.length + 1} that are older than ${formatDuration(THRESHOLDS.transactionAgeMs)}`;
  const text = `session ${pid} (${state}) has had a transaction open for ${formatDuration(ageMs)}${among}: ${howToEnd(pid)}`;
  return [aboutNode(nodeId, 'old-transaction', text, 'notice')];
}

function howToEnd(pid: number): string {
  return `to end that session and roll back its transaction, run "SELECT pg_terminate_backend(${pid})" on any node`;
}
