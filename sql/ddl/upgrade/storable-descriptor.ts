/**
 * The check on every descriptor that is written. Until an upgrade is finalized, any node may run the older release, so
 * a descriptor must not gain an addition (sql/catalog/releases) that makes that release misread it or its table. What it
 * already has may stay, so that the object can still be altered and repaired.
 *
 * Other stored SQL, such as a view or a routine's body, is not checked. On an older node it behaves like the same text
 * in a query. RESTORE needs no check, because it refuses a backup of a higher cluster version.
 */
import { RELEASE_VERSION } from '../../../base/version.ts';
import type { Descriptor } from '../../catalog/descriptors.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import type { Addition } from '../../errors/upgraded.ts';
import { requireUpgraded } from '../../errors/upgraded.ts';
import { descriptorAdditions } from './descriptor-additions.ts';
import { expressionAdditions } from './expression-additions.ts';

/** Throws 0A000 if `after` gains something that is too new for the cluster version. */
export function requireStorable(
  clusterVersion: number,
  before: Descriptor | undefined,
  after: Descriptor,
): void {
  if (clusterVersion >= RELEASE_VERSION || isTemporary(after)) return;
  const found = additionsOf(after);
  const had = before === undefined || found.length === 0 ? [] : additionsOf(before);
  for (const addition of found) {
    const known = had.findIndex(({ what }) => what === addition.what);
    if (known >= 0) had.splice(known, 1);
    else requireUpgraded(clusterVersion, addition);
  }
}

function additionsOf(descriptor: Descriptor): Addition[] {
  const ofExpressions = descriptor.kind === 'table' ? expressionAdditions(descriptor) : [];
  return [...descriptorAdditions(descriptor), ...ofExpressions];
}
