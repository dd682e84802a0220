/**
 * The check on every descriptor that is written. Until an upgrade is finalized, any node may run the older release, so
 * a descriptor must not gain anything that this release has added (sql/catalog/releases). What it already has may stay,
 * so that the object can still be altered and repaired. RESTORE needs no check, because it refuses a backup of a higher
 * cluster version.
 */
import type { Steps } from '../../../base/steps.ts';
import { RELEASE_VERSION } from '../../../base/version.ts';
import type { Descriptor } from '../../catalog/descriptors.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { requireUpgraded } from '../../errors/upgraded.ts';
import type { SchemaEditor } from '../schema-editor.ts';
import { descriptorAdditions } from './descriptor-additions.ts';
import type { Finding } from '../../catalog/releases/changed-calls.ts';
import { textAdditions } from './text-additions.ts';

/** Throws 0A000 if `after` gains something that is too new for the cluster version. */
export function* requireStorable(
  editor: SchemaEditor,
  before: Descriptor | undefined,
  after: Descriptor,
): Steps<void> {
  const clusterVersion = editor.ports.clusterVersion();
  if (clusterVersion >= RELEASE_VERSION || isTemporary(after)) return;
  const findingsOf = function* (one: Descriptor, other: Descriptor | undefined): Steps<Finding[]> {
    const all = [
      ...descriptorAdditions(one, clusterVersion),
      ...(yield* textAdditions(editor, one, other)),
    ];
    return all.filter(({ since }) => since > clusterVersion);
  };
  const found = yield* findingsOf(after, before);
  const had = before === undefined || found.length === 0 ? [] : yield* findingsOf(before, after);
  for (const finding of found) {
    const known = had.findIndex(({ what }) => what === finding.what);
    if (known >= 0) had.splice(known, 1);
    else if (finding.isCorrection === true) warnOfCorrection(editor, finding);
    else requireUpgraded(clusterVersion, finding);
  }
}

function warnOfCorrection({ ports }: SchemaEditor, { what }: Finding): void {
  ports.warn(
    SQLSTATE.WARNING,
    `nodes of an older release compute other results of ${what} for some values`,
    'Drop the index or the generated column and create it again after the upgrade is finalized.',
  );
}
