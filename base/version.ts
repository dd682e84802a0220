/**
 * Release versions. One number names a release, its stored format and its protocol between nodes. The manual lists the
 * releases. Raise it with the first change after a release that the previous one would misread or not understand.
 */
export const RELEASE_VERSION = 9;

/**
 * The name of this release, wherever the product reports it. The last number counts releases that change neither the
 * format nor the protocol. npm needs a copy in package.json, and a test fails if that differs.
 */
export const PACKAGE_VERSION = `0.${RELEASE_VERSION}.0`;

/**
 * The release to which a node can return until the upgrade is finalized. Until then, a node must store nothing that
 * this release cannot read.
 */
export const PREVIOUS_VERSION = RELEASE_VERSION - 1;

/** The oldest release that can be in a cluster with this one. The cluster version is never below it. */
export const OLDEST_PEER_VERSION = 8;

/**
 * The cluster version from which each feature may be used. No member runs a release below that version. An entry is
 * deleted when `OLDEST_PEER_VERSION` reaches it.
 *
 * @public
 */
export const SINCE = {
  /** Every schema change writes the change markers of its tables and views (TXN-54). */
  changeMarkers: 8,
  /** Every lease ends within its followers' promise, which is shorter than the election timeout (LEASE-8). */
  shortLeases: 8,
  /** Backups have format 2, whose segments leave out unchanged large values. */
  backupReferences: 8,
  /** No replica leaves orphaned large values behind, or sends new ones in a Raft snapshot. */
  noOrphans: 8,
} as const;
