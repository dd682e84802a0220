/**
 * Release versions. One number names a release, its stored format and its protocol between nodes. The manual lists the
 * releases. Raise it with the first change after a release that the previous one would misread or not understand.
 */
export const RELEASE_VERSION = 5;

/** The oldest release that can be in a cluster with this one. The cluster version is never below it. */
export const OLDEST_PEER_VERSION = 4;

/** The cluster version from which each feature may be used. The cluster version is the lowest release of any member. */
export const SINCE = {
  /** An older leader would treat a look-ahead request as an ordinary NOWAIT, without its limits. */
  lockAhead: 4,
  /** An older node changes the schema without maintaining the dependency graph. */
  dependencyGraph: 4,
  /** An older leader serves no feeds, and would collect the history that a protection keeps. */
  feeds: 4,
  /** An older node reads no commit timestamps, expires no leases, and would write to a fenced table without a token. */
  coordination: 4,
  /** An older node cannot read the descriptors of publications and subscriptions, and would ignore slots. */
  logicalReplication: 4,
  /** An older leader expects a statement's text, and cannot run a row program. */
  rowPrograms: 5,
} as const;
