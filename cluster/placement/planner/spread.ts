/**
 * How badly the voters of a range are spread, as a number; none is below 0. In this order:
 *
 *   1. pairs of them on one host
 *   2. nobody at the place where its table prefers to be led
 *   3. labels of their localities that pairs of them have in common
 */
import { isAt } from '../../../src/kv/leader-preference.ts';
import type { NodeView } from './cluster-view.ts';

/** More than what ranks below can add up to. */
const RANK = 1000;

export function crowding(voters: readonly NodeView[], preference: readonly string[]): number {
  let hosts = 0;
  let labels = 0;
  for (const [i, one] of voters.entries()) {
    for (const other of voters.slice(0, i)) {
      if (one.host === other.host) hosts++;
      labels += labelsInCommon(one.locality, other.locality);
    }
  }
  const found = preference.findIndex((place) => voters.some((voter) => isThere(voter, place)));
  const missed = found < 0 ? preference.length : found;
  return (hosts * RANK + Math.min(missed, RANK - 1)) * RANK + labels;
}

export function isThere({ id, locality }: NodeView, place: string): boolean {
  return isAt({ nodeId: id, locality }, place);
}

function labelsInCommon(one: string | undefined, other: string | undefined): number {
  if (one === undefined || other === undefined) return 0;
  const others = other.split(',');
  const labels = one.split(',');
  const differing = labels.findIndex((label, i) => label !== others[i]);
  return differing < 0 ? labels.length : differing;
}
