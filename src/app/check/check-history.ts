/**
 * Checks whether a history is strictly serializable, in the style of Elle. The checker builds a graph of the data
 * dependencies between transactions and of their real-time order (one finished before the other began). A cycle is a
 * violation, and the cycle with the fewest kinds of edges names the anomaly. The graph's size is linear in the history,
 * not quadratic.
 */
import type { Anomaly, AnomalyName } from './anomaly.ts';
import { Findings, MEANINGS, describe, nameOf } from './anomaly.ts';
import { addDependencies, keyHistories } from './dependencies.ts';
import type { EdgeKind, Step } from './graph.ts';
import { DependencyGraph } from './graph.ts';
import type { HistoryEvent, Transaction } from './history.ts';
import { TransactionCollector } from './history.ts';

export interface Verdict {
  readonly isStrictlySerializable: boolean;
  readonly transactionCount: number;
  /** The number of transactions that committed (`ok`), aborted (`fail`), or have an unknown outcome (`info`). */
  readonly counts: Readonly<Record<Transaction['outcome'], number>>;
  readonly anomalies: readonly Anomaly[];
}

/** Checks a sequence of events. Throws `HistoryError` if they are not a well-formed history. */
export function checkHistory(events: Iterable<HistoryEvent>): Verdict {
  const collector = new TransactionCollector();
  for (const event of events) collector.add(event);
  return checkTransactions(collector.transactions);
}

export function checkTransactions(transactions: readonly Transaction[]): Verdict {
  const findings = new Findings();
  const graph = new DependencyGraph();
  for (let i = 0; i < transactions.length; i++) graph.addNode();
  for (const history of keyHistories(transactions, findings)) {
    addDependencies(graph, history, findings);
  }
  addTimeLine(graph, transactions);
  findCycles(graph, transactions, findings);
  const counts = { ok: 0, fail: 0, info: 0 };
  for (const { outcome } of transactions) counts[outcome]++;
  const { anomalies } = findings;
  const isStrictlySerializable = anomalies.length === 0;
  return { isStrictlySerializable, transactionCount: transactions.length, counts, anomalies };
}

export function explain(verdict: Verdict): string {
  const { ok, fail, info } = verdict.counts;
  const head = `${verdict.transactionCount} transactions: ${ok} ok, ${fail} failed, ${info} unknown`;
  if (verdict.isStrictlySerializable) return `${head}\nstrictly serializable\n`;
  const stories = verdict.anomalies.map(
    ({ name, story }) =>
      `${name}: ${MEANINGS[name]}\n${story.map((line) => `  ${line}\n`).join('')}`,
  );
  return `${head}\nNOT strictly serializable\n\n${stories.join('\n')}`;
}

/**
 * Adds the real-time order with a linear number of edges. Each completion becomes a helper node in a chain ordered by
 * time. A transaction has an edge to its own completion, and an edge from the latest completion before its invocation.
 */
function addTimeLine(graph: DependencyGraph, transactions: readonly Transaction[]): void {
  const ended = transactions
    .filter((txn) => txn.outcome === 'ok')
    .sort((a, b) => a.completedAt - b.completedAt);
  const begun = transactions
    .filter((txn) => txn.outcome !== 'fail')
    .sort((a, b) => a.invokedAt - b.invokedAt);
  let at = 0;
  let moment: number | undefined;
  for (const txn of begun) {
    for (
      let end = ended[at];
      end !== undefined && end.completedAt < txn.invokedAt;
      end = ended[at]
    ) {
      const node = graph.addHelper();
      if (moment !== undefined) graph.addEdge(moment, node, 'rt');
      graph.addEdge(end.id, node, 'rt');
      moment = node;
      at++;
    }
    if (moment !== undefined) graph.addEdge(moment, txn.id, 'rt');
  }
}

interface Search {
  readonly name: AnomalyName;
  readonly kinds: ReadonlySet<EdgeKind>;
  /** If set, the cycle must contain exactly one edge of this kind. */
  readonly single?: EdgeKind;
}

const SEARCHES: readonly Search[] = [
  { name: 'G0', kinds: new Set(['ww']) },
  { name: 'G1c', kinds: new Set(['ww', 'wr']) },
  { name: 'G-single', kinds: new Set(['ww', 'wr', 'rw']), single: 'rw' },
  { name: 'G2', kinds: new Set(['ww', 'wr', 'rw']) },
  { name: 'G0-realtime', kinds: new Set(['ww', 'rt']) },
  { name: 'G1c-realtime', kinds: new Set(['ww', 'wr', 'rt']) },
  { name: 'G-single-realtime', kinds: new Set(['ww', 'wr', 'rw', 'rt']), single: 'rw' },
  { name: 'G2-realtime', kinds: new Set(['ww', 'wr', 'rw', 'rt']) },
];

/** Maximum number of starting points in a component from which to search for the shortest cycle. */
const STARTS_MAX = 100;

function findCycles(
  graph: DependencyGraph,
  transactions: readonly Transaction[],
  findings: Findings,
): void {
  const all = graph.components(new Set<EdgeKind>(['ww', 'wr', 'rw', 'rt']));
  if (all.length === 0) return;
  for (const search of SEARCHES) {
    const components = graph.components(search.kinds).sort((a, b) => a.length - b.length);
    for (const component of components.slice(0, 3)) {
      const cycle = shortestCycle(graph, new Set(component), search);
      if (cycle !== undefined) findings.add(search.name, ...explainCycle(cycle, transactions));
    }
    // Stop at the first search that succeeds, because the later ones would find the same cycles again.
    if (findings.count(search.name) > 0) return;
  }
}

function shortestCycle(
  graph: DependencyGraph,
  component: ReadonlySet<number>,
  { kinds, single }: Search,
): Step[] | undefined {
  let best: Step[] | undefined;
  const others = new Set([...kinds].filter((kind) => kind !== single));
  let starts = 0;
  for (const from of component) {
    if (single === undefined) {
      if (starts++ >= STARTS_MAX) break;
      const cycle = graph.path(from, from, kinds, component);
      if (cycle !== undefined && lengthOf(graph, cycle) < lengthOf(graph, best)) best = cycle;
      continue;
    }
    for (const edge of graph.from(from)) {
      if (edge.kind !== single || !component.has(edge.to)) continue;
      if (starts++ >= STARTS_MAX) return best;
      // The edge may lead to a helper node, which splits one dependency into two edges of the same kind.
      const back = closingPath(graph, edge.to, from, { others, component });
      if (back === undefined || lengthOf(graph, back) + 1 >= lengthOf(graph, best)) continue;
      best = [{ from, edge }, ...back];
    }
  }
  return best;
}

/** Returns the number of transactions on a path, not counting helper nodes. */
function lengthOf(graph: DependencyGraph, steps: readonly Step[] | undefined): number {
  if (steps === undefined) return Infinity;
  return steps.filter(({ from }) => !graph.isHelper(from)).length;
}

/**
 * Finds the path that closes a cycle around its single edge. If that edge ends at a helper node, the path may start
 * with the dependency's second half.
 */
function closingPath(
  graph: DependencyGraph,
  from: number,
  to: number,
  search: {
    readonly others: ReadonlySet<EdgeKind>;
    readonly component: ReadonlySet<number>;
  },
): Step[] | undefined {
  const { others, component } = search;
  const direct = graph.path(from, to, others, component);
  if (direct !== undefined) return direct;
  let best: Step[] | undefined;
  if (!graph.isHelper(from)) return undefined;
  for (const edge of graph.from(from)) {
    if (!component.has(edge.to)) continue;
    const back = graph.path(edge.to, to, others, component);
    if (back !== undefined && lengthOf(graph, back) + 1 < lengthOf(graph, best)) {
      best = [{ from, edge }, ...back];
    }
  }
  return best;
}

/* ---------- explanations ---------- */

function explainCycle(cycle: readonly Step[], transactions: readonly Transaction[]): string[] {
  // Rotate the cycle to start at its earliest transaction, then skip the helper nodes. A dependency takes its kind and
  // key from its last edge.
  const first = cycle.reduce(
    (least, { from }, i) => (from < (cycle[least]?.from ?? Infinity) ? i : least),
    0,
  );
  const turned = [...cycle.slice(first), ...cycle.slice(0, first)];
  const lines: string[] = [];
  const members: Transaction[] = [];
  let from: Transaction | undefined;
  for (const step of turned) {
    const begin = transactions[step.from];
    if (begin !== undefined) {
      from = begin;
      members.push(begin);
    }
    const to = transactions[step.edge.to];
    if (from !== undefined && to !== undefined) lines.push(explainEdge(from, to, step));
  }
  return [...new Set(members)]
    .map(describe)
    .concat(lines, 'These dependencies form a cycle, so no valid order exists.');
}

function explainEdge(from: Transaction, to: Transaction, { edge }: Step): string {
  const [a, b] = [nameOf(from), nameOf(to)];
  const key = edge.key ?? '';
  switch (edge.kind) {
    case 'ww':
      return `${a} comes before ${b}: ${b} wrote ${key} after ${a} did.`;
    case 'wr':
      return `${a} comes before ${b}: ${b} read what ${a} wrote to ${key}.`;
    case 'rw':
      return `${a} comes before ${b}: ${a} read ${key} and did not see the write of ${b}.`;
    case 'rt':
      return `${a} comes before ${b}: ${a} was acknowledged at ${from.completedAt}, and ${b} was invoked at ${to.invokedAt}.`;
  }
}
