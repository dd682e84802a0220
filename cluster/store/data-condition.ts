/**
 * Whether the versions of a replica belong to its state, and how it waits for a snapshot where they do not.
 *
 *   whole ──> damaged ──> broken <──> installing ──> whole
 *
 * A snapshot may begin in any of these, and in a replica that is stalled. Log, term and vote are good in all of them.
 */

/** A replica that needs a snapshot asks for one this often. */
const ASK_TICKS = 10;
/** An installation that has heard nothing for this long is given up. */
const INSTALL_QUIET_TICKS = 50;
/** Of a new replica, which nobody misses meanwhile: its sender may go on where it was. */
const FIRST_INSTALL_QUIET_TICKS = 300;

export class DataCondition {
  /** RANGE-5: some version does not verify; all others are there, until a snapshot begins. */
  isDamaged = false;
  /** It has come to a merge without the data of the other range: it applies nothing more. */
  isStalled = false;
  #isBroken = false;
  #isInstalling = false;
  /** Since it has needed a snapshot, and had somebody to ask. */
  #askTicks = 0;
  /** While installing: since a piece of the snapshot came. Undefined: all have come. */
  #quietTicks: number | undefined;
  #onAbandoned: (() => void) | undefined;

  /** Its data was given up, has never come, or is neither the old nor that of a snapshot that broke off. */
  get isBroken(): boolean {
    return this.#isBroken;
  }

  get isInstalling(): boolean {
    return this.#isInstalling;
  }

  get isWhole(): boolean {
    return !this.#isInstalling && !this.#isBroken && !this.isDamaged;
  }

  /** Only a snapshot brings it further. */
  get needsSnapshot(): boolean {
    return this.#isBroken || this.isStalled;
  }

  /** Rises by one with each time that it asks for a snapshot. */
  get askTurn(): number {
    return Math.floor(this.#askTicks / ASK_TICKS);
  }

  markBroken(): void {
    this.#isBroken = true;
    this.#askTicks = 0;
  }

  /** True: it is time to ask for a snapshot. */
  tickAsking(): boolean {
    return this.#askTicks++ % ASK_TICKS === 0;
  }

  beginInstall(onAbandoned: (() => void) | undefined): void {
    this.#isInstalling = true;
    this.isDamaged = false;
    this.#onAbandoned = onAbandoned;
    this.#quietTicks = 0;
  }

  /** A piece of the snapshot has come. */
  noteInstallProgress(): void {
    this.#quietTicks = 0;
  }

  /** The last has come: from here on it needs no sender. */
  noteInstallComplete(): void {
    this.#quietTicks = undefined;
  }

  /** Gives up an installation whose sender is gone: then it is as after a restart that finds the mark. */
  tickInstall(isFirst: boolean): void {
    const quietMax = isFirst ? FIRST_INSTALL_QUIET_TICKS : INSTALL_QUIET_TICKS;
    if (this.#quietTicks === undefined || ++this.#quietTicks < quietMax) return;
    this.#isInstalling = false;
    this.#isBroken = true;
    this.#onAbandoned?.();
  }

  endInstall(): void {
    this.#isInstalling = false;
    this.#isBroken = false;
    this.isStalled = false;
    this.#onAbandoned = undefined;
  }
}
