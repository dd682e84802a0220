/** Builds the waits-for graph from the reports of the gateways, and finds its cycles. Has no side effects. */
import { must } from '../../../base/assert.ts';
import type { TxnId } from '../../../base/ids.ts';
import type { LockWaits } from '../../protocol/replies.ts';
import type { WaitReport } from '../../protocol/bodies/locks.ts';

/** Each transaction waits for the next, and the last for the first. The first is the victim. */
export type Cycle = readonly TxnId[];

interface Vertex {
  /** The id under which the transaction waits. If it also holds the awaited lock, it does not wait for itself. */
  readonly waitsAs: TxnId;
  readonly holders: readonly TxnId[];
  readonly isForReservation: boolean;
  readonly harm: number | undefined;
}

/**
 * Returns cycles such that ending the waits of their victims breaks every deadlock. The result does not depend on the
 * order of the reports, so gateways with the same reports agree.
 */
export function findCycles(reports: Iterable<WaitReport>): Cycle[] {
  const graph = graphOf(reports);
  const cycles: Cycle[] = [];
  // A depth-first search. A vertex leaves the graph when it is a victim, or when no cycle can be reached from it.
  for (const root of [...graph.keys()].sort()) {
    const path: { readonly id: TxnId; next: number }[] = [];
    const depths = new Map<TxnId, number>();
    const enter = (id: TxnId): void => {
      depths.set(id, path.length);
      path.push({ id, next: 0 });
    };
    const leaveFrom = (depth: number): void => {
      graph.delete(must(path[depth]).id);
      for (const { id } of path.splice(depth)) depths.delete(id);
    };
    if (graph.has(root)) enter(root);
    for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
      const { waitsAs, holders } = must(graph.get(top.id));
      const holder = holders[top.next++];
      if (holder === undefined) leaveFrom(path.length - 1);
      if (holder === undefined || holder === waitsAs || !graph.has(holder)) continue;
      const depth = depths.get(holder);
      if (depth === undefined) {
        enter(holder);
        continue;
      }
      const members = path.slice(depth).map(({ id }) => id);
      const at = members.indexOf(victimOf(members, graph));
      cycles.push([...members.slice(at), ...members.slice(0, at)]);
      leaveFrom(depth + at);
    }
  }
  return cycles;
}

/**
 * Prefers a waiter for a reservation or a turn, then the least harm, and then the youngest. A gateway of release 6
 * reports no harm and ignores it. If one of the candidates waits there, all gateways must ignore it in order to agree.
 */
function victimOf(members: readonly TxnId[], graph: ReadonlyMap<TxnId, Vertex>): TxnId {
  const reserving = members.filter((id) => must(graph.get(id)).isForReservation);
  if (reserving.length === 0) return youngestOf(members);
  const harms = reserving.map((id) => must(graph.get(id)).harm);
  if (!harms.every((harm) => harm !== undefined)) return youngestOf(reserving);
  const least = Math.min(...harms);
  return youngestOf(reserving.filter((_, index) => harms[index] === least));
}

export function hasWaits({ waits, reservationWaits }: WaitReport): boolean {
  return waits.length + reservationWaits.length > 0;
}

/** Returns the youngest transaction. Transaction ids sort by start time. */
export function youngestOf<T extends string>(ids: readonly T[]): T {
  return ids.reduce((youngest, id) => (id > youngest ? id : youngest));
}

/** Returns the transactions that `waiters` wait for, also through those for which `isWaiting` is true. */
export function blockersFrom(
  graph: ReadonlyMap<TxnId, Vertex>,
  waiters: readonly TxnId[],
  isWaiting: (txnId: TxnId) => boolean = () => true,
): Set<TxnId> {
  const blockers = new Set(waiters.flatMap((id) => graph.get(id)?.holders ?? []));
  // The loop also visits the transactions that it adds.
  for (const id of blockers) {
    if (isWaiting(id)) for (const holder of graph.get(id)?.holders ?? []) blockers.add(holder);
  }
  return blockers;
}

export function graphOf(reports: Iterable<WaitReport>): Map<TxnId, Vertex> {
  const graph = new Map<TxnId, Vertex>();
  const add = (waits: readonly LockWaits[], isForReservation: boolean): void => {
    for (const { waiters, holders, harm } of waits) {
      for (const waitsAs of waiters)
        graph.set(waitsAs, { waitsAs, holders, isForReservation, harm });
    }
  };
  for (const { waits, reservationWaits, aliases } of reports) {
    add(waits, false);
    add(reservationWaits, true);
    for (const [id, waitsAs] of aliases) {
      const vertex = graph.get(waitsAs);
      if (vertex !== undefined) graph.set(id, vertex);
    }
  }
  return graph;
}
