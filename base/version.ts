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

/**
 * The oldest release that can be in a cluster with this one, provided that the cluster version has reached it. A node at
 * a lower cluster version connects only to nodes of its own release.
 */
export const OLDEST_PEER_VERSION = 8;

/** The cluster version from which nodes send and store what release 8 would misread. */
export const SAFE_DEFAULTS_VERSION = 9;
