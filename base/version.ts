/**
 * Release versions. One number names a release, its stored format and its protocol between nodes. The manual lists the
 * releases. Raise it with the first change after a release that the previous one would misread or not understand.
 */
export const RELEASE_VERSION = 8;

/**
 * The name of this release, wherever the product reports it. The last number counts releases that change neither the
 * format nor the protocol. npm needs a copy in package.json, and the build fails if that differs.
 */
export const PACKAGE_VERSION = `0.${RELEASE_VERSION}.0`;

/**
 * The release to which a node can return until the upgrade is finalized. Until then, a node must store nothing that
 * this release cannot read.
 */
export const PREVIOUS_VERSION = RELEASE_VERSION - 1;

/** The oldest release that can be in a cluster with this one. The cluster version is never below it. */
export const OLDEST_PEER_VERSION = 6;

/**
 * The cluster version from which each feature may be used. No member runs a release below that version. An entry is
 * deleted when `OLDEST_PEER_VERSION` reaches it.
 *
 * @public
 */
export const SINCE = {
  /** The range request `idle`. */
  idleHolders: 7,
  /** The range request `reserve`, its refusals, and its claims in the log entry of a split or transfer. */
  firmReservations: 7,
  /** The refusal `tableLock`, and the request `awaitCommit`. */
  commitWaits: 7,
  /** Reservations whose `ifTaken` is `refuse`. */
  refusedOverlaps: 7,
  /** Reservations with the mode `trial`. */
  trialReservations: 7,
  /** Indexes with `hasIntervalKeys`. */
  intervalKeys: 7,
  /** Log entries with `rowBytesMax`, rows with references, and the range request `largeValues`. */
  largeValues: 7,
  /** Clock rounds through a delegate. An older node would not answer them. */
  delegatedRounds: 7,
  /** Log entries with `patches`. */
  rowPatches: 7,
  /** Sequences that a node other than the catalog's leader serves. An older node asks only the leader. */
  sequenceKeepers: 7,
  /** Advisory locks without records, and the registrations of their nodes. */
  announcedLocks: 7,
  /** Remembering that no node reads the notification queue. An older reader does not outwait that. */
  noReaderLeases: 7,
  /** The row program that appends notifications. */
  notifyPrograms: 7,
} as const;
