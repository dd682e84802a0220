/**
 * Searches for an order of transactions that agrees with real time, and in which a model gives every response that the
 * clients saw. It uses nothing but the clients' observations.
 *
 * The search is Wing and Gong's linearizability test with Lowe's cache of visited states, where a whole transaction is
 * one operation. A transaction that changed nothing takes the first position at which its responses match, because a
 * later position could not help any other transaction.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';

export interface TimedTxn {
  /** `begin`, `commit` and `end` are readings of a counter that orders the clients' events in real time. */
  readonly begin: number;
  /** An estimate of when the transaction committed. Only the order of the search depends on it. */
  readonly commit: number;
  /** Infinity if the outcome is unknown. The transaction may then take effect at any later time, or never. */
  readonly end: number;
  /** False for a transaction that only read or did not commit. */
  readonly hasEffect: boolean;
  /** A transaction that must come first although their times overlap, such as an earlier one of the same message. */
  readonly follows?: TimedTxn | undefined;
}

export interface Model<Txn, State> {
  readonly initial: State;
  /** Returns the state after the transaction, or undefined if a response differs from the model's. */
  run(txn: Txn, state: State): MaybePromise<State | undefined>;
  /** Two states with the same key must give the same responses. */
  keyOf(state: State): string;
}

/** A prefix of a serial order. */
export interface Prefix<Txn, State> {
  readonly state: State;
  /** The number of transactions, in order of their beginning, that are in the prefix or in `candidates`. */
  readonly admitted: number;
  /** The transactions that real time allows to come next. */
  readonly candidates: readonly Txn[];
}

export interface FailedSearch<Txn, State> {
  readonly reason: string;
  readonly longest: Prefix<Txn, State>;
}

/**
 * Returns undefined if the history is strictly serializable. A correct history needs a few prefixes per transaction. An
 * incorrect one may have very many, so the search also fails after `prefixesMax` of them.
 */
export async function searchSerialOrder<Txn extends TimedTxn, State>(
  history: readonly Txn[],
  model: Model<Txn, State>,
  prefixesMax: number,
): Promise<FailedSearch<Txn, State> | undefined> {
  const txns = history.toSorted((a, b) => a.begin - b.begin);
  const positions = new Map(txns.map((txn, i) => [txn, i]));
  const visited = new Set<string>();
  const untried: { readonly prefix: Prefix<Txn, State>; readonly txn: Txn }[] = [];
  let longest = await withReaders(txns, model, {
    state: model.initial,
    admitted: 0,
    candidates: [],
  });
  for (let prefix: Prefix<Txn, State> | undefined = longest; ;) {
    if (prefix !== undefined) {
      const { state, admitted, candidates } = prefix;
      if (candidates.every(({ end }) => end === Infinity)) return undefined;
      const key = `${admitted} ${candidates.map((txn) => positions.get(txn)).join()} ${model.keyOf(state)}`;
      if (!visited.has(key)) {
        if (visited.size === prefixesMax)
          return { reason: 'the search for a serial order reached its limit', longest };
        visited.add(key);
        if (lengthOf(prefix) > lengthOf(longest)) longest = prefix;
        // The likeliest candidate is pushed last, so that it is tried first.
        for (const txn of candidates.toSorted((a, b) => b.commit - a.commit))
          if (txn.hasEffect && isReady(txn, candidates)) untried.push({ prefix, txn });
      }
    }
    const next = untried.pop();
    if (next === undefined)
      return { reason: 'no serial order gives the responses that the clients saw', longest };
    const extended = await append(model, next.prefix, next.txn);
    prefix = extended && (await withReaders(txns, model, extended));
  }
}

export function isReady(txn: TimedTxn, candidates: readonly TimedTxn[]): boolean {
  return txn.follows === undefined || !candidates.includes(txn.follows);
}

async function append<Txn, State>(
  model: Model<Txn, State>,
  { state: before, admitted, candidates }: Prefix<Txn, State>,
  txn: Txn,
): Promise<Prefix<Txn, State> | undefined> {
  const state = await model.run(txn, before);
  if (state === undefined) return undefined;
  return { state, admitted, candidates: candidates.filter((each) => each !== txn) };
}

/** Appends all transactions without effects that can come next, and admits new candidates. */
async function withReaders<Txn extends TimedTxn, State>(
  txns: readonly Txn[],
  model: Model<Txn, State>,
  start: Prefix<Txn, State>,
): Promise<Prefix<Txn, State>> {
  const tried = new Set<Txn>();
  for (let prefix = start; ;) {
    const { state, admitted, candidates } = prefix;
    const reader = candidates.find(
      (txn) => !txn.hasEffect && !tried.has(txn) && isReady(txn, candidates),
    );
    const next = txns[admitted];
    if (reader !== undefined) {
      tried.add(reader);
      prefix = (await append(model, prefix, reader)) ?? prefix;
    } else if (next === undefined || candidates.some(({ end }) => end < next.begin)) return prefix;
    else prefix = { state, admitted: admitted + 1, candidates: [...candidates, next] };
  }
}

function lengthOf({ admitted, candidates }: Prefix<TimedTxn, unknown>): number {
  return admitted - candidates.filter(({ end }) => end < Infinity).length;
}
