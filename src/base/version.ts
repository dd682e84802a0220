/**
 * Release versions. One number names a release, its stored format and its protocol between nodes. The manual lists the
 * releases. Raise it with the first change after a release that the previous one would misread or not understand.
 */
export const RELEASE_VERSION = 4;

/** The oldest release that can be in a cluster with this one. */
export const OLDEST_PEER_VERSION = 2;
