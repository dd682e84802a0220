/**
 * Reduces the versions of a backup to the newest one of each key.
 *
 * A version in a segment has the large values that it has stored. For each value that it has kept, it may have only a
 * reference (base/kv/value-references.ts). Every version since the reference's timestamp has that same value, so it
 * comes from any of them that has the content, or else from the row in the full backup.
 */
import { must } from '../../base/assert.ts';
import {
  beginsWithReferences,
  contentsIn,
  referencesOf,
  withContents,
} from '../../base/kv/value-references.ts';
import type { Version } from './blocks.ts';

/** The versions must be in key order. Those of one key may have any order, but oldest first copies least. */
export function newestVersions(versions: readonly Version[]): Version[] {
  const newest: Version[] = [];
  for (let i = versions.length - 1; i >= 0; i--) {
    const version = must(versions[i]);
    const known = newest.at(-1);
    if (known?.key !== version.key) newest.push(version);
    else
      newest[newest.length - 1] =
        known.ts > version.ts ? filledFrom(version, known) : filledFrom(known, version);
  }
  return newest.reverse();
}

/** Returns `newer` with the contents that `older` has for its references. */
export function filledFrom(older: Version, newer: Version): Version {
  const { key, ts, value } = newer;
  if (value === undefined || older.value === undefined || !beginsWithReferences(value))
    return newer;
  const kept = referencesOf(key, value).filter((each) => each.ts <= older.ts);
  const contents = contentsIn(older.value, kept);
  const found = kept.filter((_, i) => contents[i] !== undefined);
  return {
    key,
    ts,
    value: withContents(
      value,
      found,
      contents.filter((each) => each !== undefined),
    ),
  };
}
