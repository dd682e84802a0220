/**
 * Charges the buffers and listings of backup jobs to the node's SQL budget. A job takes precedence over statements,
 * which get less memory meanwhile: a backup that fell behind whenever the node is busy would lose its protection. Only
 * other jobs can keep a job from getting memory.
 */
import type { Archive } from '../../../storage/backup/archive.ts';
import { BackupError } from '../../../base/kv/backups.ts';
import { Slots } from '../../../base/slots.ts';

/** A job cannot get more memory while the other jobs hold this fraction of the budget. */
const OTHERS_FRACTION = 1 / 2;
/** A job can always get this much, so that the segments of a quiet cluster never fail. */
const GRANTED_BYTES = 2 << 20;
/** The most that the writer of a full backup reserves. */
const FULL_BYTES = 22 << 20;

/** The part of `NodeMemory` that jobs use. */
export interface SqlBudget {
  readonly bytesMax: number;
  backupBytes: number;
}

export class JobMemory {
  readonly #budget: SqlBudget;
  readonly #fulls: Slots;
  /** By location. */
  readonly #heldBytes = new Map<string, number>();

  constructor(budget: SqlBudget = { bytesMax: Infinity, backupBytes: 0 }) {
    this.#budget = budget;
    this.#fulls = new Slots(
      Math.max(1, Math.floor((budget.bytesMax * OTHERS_FRACTION) / FULL_BYTES)),
    );
  }

  /** Like `during`, but full backups take turns, so that they do not make each other fail. */
  duringFull<T>(archive: Archive, work: (archive: Archive) => Promise<T>): Promise<T> {
    return this.#fulls.run(() => this.during(archive, work), archive.signal);
  }

  /** Runs `work` with an archive whose reservations last until `work` ends. */
  async during<T>(archive: Archive, work: (archive: Archive) => Promise<T>): Promise<T> {
    const { location } = archive.store;
    let reservedBytes = 0;
    let hasEnded = false;
    const reserve = (bytes: number): void => {
      // A prefetched read can outlive its consumer.
      if (hasEnded) return;
      this.#requireRoom(location, bytes);
      reservedBytes += bytes;
      this.#add(location, bytes);
    };
    try {
      return await work({ ...archive, reserve });
    } finally {
      hasEnded = true;
      this.#add(location, -reservedBytes);
    }
  }

  #requireRoom(location: string, bytes: number): void {
    const { bytesMax, backupBytes } = this.#budget;
    const ownBytes = this.#heldBytes.get(location) ?? 0;
    if (ownBytes + bytes <= GRANTED_BYTES || backupBytes - ownBytes <= bytesMax * OTHERS_FRACTION)
      return;
    throw new BackupError(
      'in_use',
      `other backup jobs on this node leave too little memory for the backup to "${location}"`,
      'Run fewer backups at once, or give the node more memory with --memory.',
    );
  }

  #add(location: string, bytes: number): void {
    this.#budget.backupBytes += bytes;
    const ownBytes = (this.#heldBytes.get(location) ?? 0) + bytes;
    if (ownBytes === 0) this.#heldBytes.delete(location);
    else this.#heldBytes.set(location, ownBytes);
  }
}
