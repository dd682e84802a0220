/** Builds the waits-for graph from the reports of the gateways, and finds its cycles. Has no side effects. */
import { must } from '../../../base/assert.ts';
import type { TxnId } from '../../../base/ids.ts';
import type { LockWaits } from '../../protocol/replies.ts';
import type { HolderState, WaitReport } from '../../protocol/bodies/locks.ts';
import { HARMS } from '../../protocol/reservations.ts';
import { SEAL_WAIT } from '../../protocol/seals.ts';

/**
 * What happens to the victim of a cycle. With `pass`, it stops waiting for a reservation, a turn or its place in a
 * queue. With `unseal`, it releases its seals and goes on waiting (TXN-63).
 */
export type Remedy = 'pass' | 'unseal' | 'abort';

export interface Cycle {
  /** Each transaction waits for the next, and the last for the first. The first is the victim. */
  readonly members: readonly TxnId[];
  readonly remedy: Remedy;
  readonly hasSealWait: boolean;
}

/** The harms of the other remedies, beside those of `HARMS`. A sealed COMMIT is the last resort. */
const UNSEAL_HARM = HARMS.indexOf('younger commits') - 0.5;
const TURN_HARM = HARMS.indexOf('skips its turn');
const READ_HARMS = [HARMS.indexOf('older reads'), HARMS.indexOf('younger reads')];
const ABORT_HARM = HARMS.length;
const COMMIT_HARM = 2 * HARMS.length;

interface Wait {
  /** The id under which the transaction waits. If it also holds the awaited lock, it does not wait for itself. */
  readonly waitsAs: TxnId;
  readonly holders: readonly TxnId[];
  readonly isForReservation: boolean;
  readonly harm: number | undefined;
  /** True for a sealed block in its COMMIT. */
  readonly isCommitting: boolean;
}

/** The waits that keep each transaction from releasing its locks. The waiters of one lock share its `holders`. */
type Graph = ReadonlyMap<TxnId, readonly Wait[]>;

/** A transaction on the path of the search, with the positions of its current wait and of that wait's next holder. */
interface Step {
  readonly id: TxnId;
  at: number;
  next: number;
}

/**
 * Returns cycles such that ending the waits of their victims breaks every deadlock. The result does not depend on the
 * order of the reports, so gateways with the same reports agree.
 */
export function findCycles(reports: Iterable<WaitReport>): Cycle[] {
  const graph = graphOf(reports);
  const cycles: Cycle[] = [];
  const path: Step[] = [];
  const depths = new Map<TxnId, number>();
  const enter = (id: TxnId): void => {
    depths.set(id, path.length);
    path.push({ id, at: 0, next: 0 });
  };
  const leaveFrom = (depth: number): void => {
    graph.delete(must(path[depth]).id);
    while (path.length > depth) depths.delete(must(path.pop()).id);
  };
  // A depth-first search. A vertex leaves the graph when it is a victim, or when no cycle can be reached from it.
  for (const root of [...graph.keys()].sort()) {
    if (graph.has(root)) enter(root);
    for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
      const waits = must(graph.get(top.id));
      const { waitsAs, holders } = must(waits[top.at]);
      const holder = holders[top.next++];
      if (holder === undefined) {
        top.next = 0;
        if (++top.at === waits.length) leaveFrom(path.length - 1);
      }
      if (holder === undefined || holder === waitsAs || !graph.has(holder)) continue;
      const depth = depths.get(holder);
      if (depth === undefined) {
        enter(holder);
        continue;
      }
      const members = path.slice(depth).map(({ id }) => id);
      const edges = path.slice(depth).map(({ id, at }) => must(graph.get(id)?.[at]));
      const { at, remedy } = victimOf(members, edges);
      const hasSealWait = edges.some(({ harm }) => harm === SEAL_WAIT);
      cycles.push({
        members: [...members.slice(at), ...members.slice(0, at)],
        remedy,
        hasSealWait,
      });
      leaveFrom(depth + at);
    }
  }
  return cycles;
}

interface Choice {
  readonly id: TxnId;
  /** The member's position in the cycle. */
  readonly at: number;
  readonly remedy: Remedy;
  readonly harm: number;
}

/** Chooses the remedy with the least harm, and then the youngest member. Transaction ids sort by start time. */
function victimOf(members: readonly TxnId[], waits: readonly Wait[]): Choice {
  const choices = members.flatMap((id, at): Choice[] => {
    const { isForReservation, harm, isCommitting } = must(waits[at]);
    const extra = isCommitting ? COMMIT_HARM : 0;
    const harmBefore = must(waits.at(at - 1)).harm;
    // That reader has reserved all its reads, so it needs no turn. If it passed, the waiter's COMMIT could still beat it.
    if (harm === TURN_HARM && READ_HARMS.includes(harmBefore ?? -1))
      return [{ id, at, remedy: 'pass', harm: 0 }];
    const own: Choice =
      isForReservation && harm !== SEAL_WAIT
        ? { id, at, remedy: 'pass', harm: must(harm) }
        : { id, at, remedy: 'abort', harm: ABORT_HARM + extra };
    if (harmBefore !== SEAL_WAIT) return [own];
    return [own, { id, at, remedy: 'unseal', harm: UNSEAL_HARM + extra }];
  });
  return choices.reduce((best, each) =>
    each.harm < best.harm || (each.harm === best.harm && each.id > best.id) ? each : best,
  );
}

export function hasWaits({ waits, reservationWaits }: WaitReport): boolean {
  return waits.length + reservationWaits.length > 0;
}

export function countWaiters(reports: readonly WaitReport[]): number {
  let count = 0;
  for (const { waits, reservationWaits } of reports) {
    for (const { waiters } of waits) count += waiters.length;
    for (const { waiters } of reservationWaits) count += waiters.length;
  }
  return count;
}

/** Returns the transactions that `waiters` wait for, directly or through others. */
export function blockersFrom(graph: Graph, waiters: readonly TxnId[]): Set<TxnId> {
  const blockers = new Set<TxnId>();
  const locks = new Set(waiters.flatMap((id) => graph.get(id) ?? []).map(({ holders }) => holders));
  // The loop also visits the locks that it adds.
  for (const holders of locks) {
    for (const id of holders) {
      blockers.add(id);
      for (const wait of graph.get(id) ?? []) locks.add(wait.holders);
    }
  }
  return blockers;
}

/**
 * Returns, for each waiter behind an idle transaction, the longest `clientMs` among its direct and indirect blockers.
 * The times spread against the edges, longest first, so each lock is visited once.
 */
export function blockerIdleTimes(graph: Graph, states: readonly HolderState[]): Map<TxnId, number> {
  const edges = [...graph].flatMap(([id, waits]) => waits.map(({ holders }) => ({ id, holders })));
  const queues = Map.groupBy(edges, ({ holders }) => holders);
  const held = [...queues.keys()].flatMap((holders) => holders.map((id) => ({ id, holders })));
  const locksByHolder = Map.groupBy(held, ({ id }) => id);
  // A report can be over half a second old, so a wait in it may have ended.
  const waiting = new Set(states.filter((each) => each.isWaiting).map(({ txnId }) => txnId));
  const idle = states.filter((each) => each.clientMs > 0).sort((a, b) => b.clientMs - a.clientMs);
  const times = new Map<TxnId, number>();
  const takeWaitersOf = (holder: TxnId): TxnId[] =>
    (locksByHolder.get(holder) ?? []).flatMap(({ holders }) => {
      const queue = queues.get(holders) ?? [];
      queues.delete(holders);
      return queue.map(({ id }) => id).filter((id) => !times.has(id));
    });
  for (const { txnId, clientMs } of idle) {
    const reached = new Set([txnId]);
    for (const holder of reached) {
      for (const id of takeWaitersOf(holder)) {
        times.set(id, clientMs);
        if (waiting.has(id)) reached.add(id);
      }
    }
  }
  return times;
}

export function graphOf(reports: Iterable<WaitReport>): Map<TxnId, readonly Wait[]> {
  const graph = new Map<TxnId, readonly Wait[]>();
  const add = (
    waits: readonly LockWaits[],
    isForReservation: boolean,
    committing: ReadonlySet<TxnId>,
  ): void => {
    for (const { waiters, holders, harm } of waits) {
      for (const waitsAs of waiters) {
        const wait: Wait = {
          waitsAs,
          holders,
          isForReservation,
          harm,
          isCommitting: committing.has(waitsAs),
        };
        const earlier = graph.get(waitsAs);
        graph.set(waitsAs, earlier === undefined ? [wait] : [...earlier, wait]);
      }
    }
  };
  for (const { waits, reservationWaits, aliases, committing } of reports) {
    add(waits, false, new Set(committing));
    add(reservationWaits, true, new Set(committing));
    for (const [id, waitsAs] of aliases) {
      const own = graph.get(waitsAs);
      if (own !== undefined) graph.set(id, (graph.get(id) ?? []).concat(own));
    }
  }
  return graph;
}
