/**
 * The checker of the `predicates` workload. It searches for an order of the transactions that agrees with real time, and
 * in which the model gives every response that the clients saw. It uses nothing but the clients' observations.
 *
 * The search is Wing and Gong's linearizability test with Lowe's cache of visited states, where a whole transaction is
 * one operation. A transaction that changed nothing takes the first position at which its responses match, because a
 * later position could not help any other transaction.
 */
import { must } from '../../../../base/assert.ts';
import type { ModelTxn, Statement } from './statements.ts';
import type { Tables } from './tables.ts';
import { INITIAL } from './tables.ts';

export interface Observation {
  readonly statement: Statement;
  /** Undefined if the client got no response that must match the model. */
  readonly response: string | undefined;
  /** The value that the statement drew from the sequence, if any. */
  drawn: number;
}

export interface ObservedTxn {
  /** `begin`, `commit` and `end` are readings of a counter that orders the clients' events in real time. */
  readonly begin: number;
  /** When the client sent the last statement. Only the order of the search depends on it. */
  readonly commit: number;
  /** Infinity if the outcome is unknown. The transaction may then take effect at any later time, or never. */
  readonly end: number;
  /** False for a transaction that only read or did not commit. */
  readonly hasEffect: boolean;
  readonly observations: readonly Observation[];
}

/** A prefix of a serial order. */
interface Prefix {
  readonly tables: Tables;
  /** The number of transactions, in order of their beginning, that are in the prefix or in `candidates`. */
  readonly admitted: number;
  /** The transactions that real time allows to come next. */
  readonly candidates: readonly ObservedTxn[];
}

/** A correct history needs a few prefixes per transaction. An incorrect one may have very many. */
const PREFIXES_MAX = 200_000;

/** Returns a description of the violation, or undefined if the history is strictly serializable. */
export function findViolation(history: readonly ObservedTxn[]): string | undefined {
  const txns = history.toSorted((a, b) => a.begin - b.begin);
  const stack = [extendWithReaders(txns, { tables: INITIAL, admitted: 0, candidates: [] })];
  const visited = new Set<string>();
  let longest = must(stack[0]);
  for (let prefix = stack.pop(); prefix !== undefined; prefix = stack.pop()) {
    const { tables, admitted, candidates } = prefix;
    if (candidates.every(({ end }) => end === Infinity)) return undefined;
    const key = JSON.stringify([admitted, candidates.map(({ begin }) => begin), rowsOf(tables)]);
    if (visited.has(key)) continue;
    if (visited.size === PREFIXES_MAX)
      return `the search for a serial order reached its limit. ${describe(longest)}`;
    visited.add(key);
    if (lengthOf(prefix) > lengthOf(longest)) longest = prefix;
    // The likeliest candidate is pushed last, so that it is tried first.
    for (const txn of candidates.toSorted((a, b) => b.commit - a.commit)) {
      const after = txn.hasEffect ? run(txn, tables) : undefined;
      if (after === undefined) continue;
      const others = candidates.filter((each) => each !== txn);
      stack.push(extendWithReaders(txns, { tables: after, admitted, candidates: others }));
    }
  }
  return `no serial order gives the responses that the clients saw. ${describe(longest)}`;
}

/** Appends all transactions without effects that can come next, and admits new candidates. */
function extendWithReaders(txns: readonly ObservedTxn[], prefix: Prefix): Prefix {
  const { tables } = prefix;
  const isLeft = (txn: ObservedTxn): boolean => txn.hasEffect || run(txn, tables) === undefined;
  const candidates = prefix.candidates.filter(isLeft);
  for (let { admitted } = prefix; ; admitted++) {
    const next = txns[admitted];
    if (next === undefined || candidates.some(({ end }) => end < next.begin))
      return { tables, admitted, candidates };
    if (isLeft(next)) candidates.push(next);
  }
}

/** Returns the tables after the transaction, or undefined if a response differs from the model's. */
function run({ observations }: ObservedTxn, tables: Tables): Tables | undefined {
  const txn: ModelTxn = { tables };
  for (const { statement, response, drawn } of observations) {
    const expected = statement.run(txn, drawn);
    if (response !== undefined && response !== expected) return undefined;
  }
  return txn.tables;
}

function lengthOf({ admitted, candidates }: Prefix): number {
  return admitted - candidates.filter(({ end }) => end < Infinity).length;
}

function rowsOf({ teams, tasks }: Tables): string {
  return [...teams, ...tasks].map((row) => `(${Object.values(row).map(String).join()})`).join(' ');
}

function describe({ tables, candidates }: Prefix): string {
  const lines = candidates.flatMap(({ begin, end, hasEffect, observations }) => {
    const txn: ModelTxn = { tables };
    return [
      `transaction from ${begin} to ${end}${hasEffect ? '' : ', without effects'}:`,
      ...observations.map(({ statement, response, drawn }) => {
        const expected = statement.run(txn, drawn);
        const difference = (response ?? expected) === expected ? '' : `, but expected ${expected}`;
        return `  ${statement.sql.replace(/[{}]/g, '')} -> ${response ?? 'unknown'}${difference}`;
      }),
    ];
  });
  return `The longest order ends with the teams and tasks ${rowsOf(tables)}, and one of these must follow:\n${lines.join('\n')}`;
}
