/**
 * Tracks whether a replica's MVCC data matches its range state, and the timers for obtaining a snapshot if it does not.
 *
 *   whole ──> damaged ──> broken <──> installing ──> whole
 *
 * A snapshot install can start in any of these states, and in a stalled replica. The Raft log, term and vote remain
 * valid in all of them.
 */

/** Ticks between the snapshot requests of a replica that needs one. */
const SNAPSHOT_REQUEST_TICKS = 10;
/** A snapshot install is abandoned after this many ticks without a message from the sender. */
const INSTALL_TIMEOUT_TICKS = 50;
/**
 * Longer timeout for a new replica's first snapshot. The range does not depend on that replica yet, so the sender gets
 * more time to resume.
 */
const FIRST_INSTALL_TIMEOUT_TICKS = 300;

export class DataCondition {
  /**
   * RANGE-5: true if a stored version failed verification. The other versions remain in place until a snapshot install
   * starts.
   */
  isDamaged = false;
  /**
   * True if the replica reached a merge entry without having the right range's data. It applies nothing more until it
   * gets a snapshot.
   */
  isStalled = false;
  #isBroken = false;
  isInstalling = false;
  /** Ticks during which the replica has needed a snapshot and had a node to ask. */
  #requestTicks = 0;
  /** During an install, ticks since the last snapshot chunk arrived. Undefined once all chunks have arrived. */
  #ticksSinceChunk: number | undefined;
  #onAbandoned: (() => void) | undefined;

  /**
   * True if the replica has no usable data: the data was given up, never arrived, or was partly replaced by an
   * interrupted snapshot.
   */
  get isBroken(): boolean {
    return this.#isBroken;
  }

  get isWhole(): boolean {
    return !this.isInstalling && !this.#isBroken && !this.isDamaged;
  }

  /** True if the replica cannot make progress without a snapshot. */
  get needsSnapshot(): boolean {
    return this.#isBroken || this.isStalled;
  }

  /** Increases with each snapshot request, and is used to ask the peers in rotation. */
  get snapshotRequestCount(): number {
    return Math.floor(this.#requestTicks / SNAPSHOT_REQUEST_TICKS);
  }

  markBroken(): void {
    this.#isBroken = true;
    this.#requestTicks = 0;
  }

  /** Counts a tick, and returns true if it is time to request a snapshot. */
  tickSnapshotRequest(): boolean {
    return this.#requestTicks++ % SNAPSHOT_REQUEST_TICKS === 0;
  }

  beginInstall(onAbandoned: (() => void) | undefined): void {
    this.isInstalling = true;
    this.isDamaged = false;
    this.#onAbandoned = onAbandoned;
    this.#ticksSinceChunk = 0;
  }

  /** Resets the install timeout when a snapshot chunk arrives. */
  noteInstallProgress(): void {
    this.#ticksSinceChunk = 0;
  }

  /** Stops the install timeout after the last chunk, because the rest of the install does not need the sender. */
  noteInstallComplete(): void {
    this.#ticksSinceChunk = undefined;
  }

  /**
   * Counts a tick, and abandons the install if the sender has been silent for too long. The replica is then broken, as
   * it would be after a restart during the install.
   */
  tickInstall(isFirst: boolean): void {
    const quietMax = isFirst ? FIRST_INSTALL_TIMEOUT_TICKS : INSTALL_TIMEOUT_TICKS;
    if (this.#ticksSinceChunk === undefined || ++this.#ticksSinceChunk < quietMax) return;
    this.isInstalling = false;
    this.#isBroken = true;
    this.#onAbandoned?.();
  }

  endInstall(): void {
    this.isInstalling = false;
    this.#isBroken = false;
    this.isStalled = false;
    this.#onAbandoned = undefined;
  }
}
