/**
 * The value of a database's schema version key: a unique number, followed by a stamp if the database has a complete
 * dependency graph. Version 3 and older wrote no stamp, and `sql/migrations` builds the graph of such a database.
 */

const STAMP = '!';
/** Version 4 wrote this stamp instead while the cluster could have older nodes. Their schema changes removed it. */
const STAMP_IN_MIXED_CLUSTER = '+';

export function encodeSchemaVersion(unique: bigint, hasGraph: boolean): Uint8Array {
  return Buffer.from(unique.toString(16) + (hasGraph ? STAMP : ''), 'latin1');
}

export function hasGraphStamp(version: Uint8Array): boolean {
  const last = String.fromCharCode(version.at(-1) ?? 0);
  return last === STAMP || last === STAMP_IN_MIXED_CLUSTER;
}
