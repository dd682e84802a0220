/**
 * Release versions. One number names a release, its stored format and its protocol between nodes. The manual lists the
 * releases. Raise it with the first change after a release that the previous one would misread or not understand.
 */
export const RELEASE_VERSION = 7;

/**
 * The release to which a node can return until the upgrade is finalized. Until then, a node must store nothing that
 * this release cannot read.
 */
export const PREVIOUS_VERSION = RELEASE_VERSION - 1;

/** The oldest release that can be in a cluster with this one. The cluster version is never below it. */
export const OLDEST_PEER_VERSION = 5;

/** The cluster version from which each feature may be used. No member runs a release below that version. */
export const SINCE = {
  /** An older node cannot decode the range requests and replies of range-codec.ts. */
  rangeCodec: 6,
  /** An older replica would forget the outcome of a participant that votes last (TXN-12). */
  lastVotes: 6,
  /** An older node would look for the rows of a moved table under its OID. */
  storageIds: 6,
  /** An older leader cannot report what it observes for a trace. */
  tracedRequests: 6,
} as const;
