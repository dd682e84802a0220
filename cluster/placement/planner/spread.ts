/**
 * Scores how badly a range's voters are spread across failure domains. Lower is better, and the minimum is 0. The
 * criteria, most important first:
 *
 * 1. The number of voter pairs on the same host.
 * 2. How many of the table's preferred leader locations, in order, have no voter.
 * 3. The number of leading locality labels that voter pairs share.
 */
import { isAt } from '../../../base/kv/leader-preference.ts';
import type { NodeView } from './cluster-view.ts';

/** Factor between criteria. It is larger than any total that the less important criteria can reach. */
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
  const found = preference.findIndex((place) => voters.some((voter) => isInLocation(voter, place)));
  const missed = found < 0 ? preference.length : found;
  return (hosts * RANK + Math.min(missed, RANK - 1)) * RANK + labels;
}

export function isInLocation({ id, locality }: NodeView, place: string): boolean {
  return isAt({ nodeId: id, locality }, place);
}

function labelsInCommon(one: string | undefined, other: string | undefined): number {
  if (one === undefined || other === undefined) return 0;
  const others = other.split(',');
  const labels = one.split(',');
  const differing = labels.findIndex((label, i) => label !== others[i]);
  return differing < 0 ? labels.length : differing;
}
