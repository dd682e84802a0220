/**
 * An archive is the backups at one location, as one operation accesses them. This folder defines their format, which
 * knows keys, values and timestamps but neither the cluster nor SQL. docs/internals/11-feeds-and-backups.md gives an
 * overview.
 */
import type { BackupPorts, ObjectStore } from '../../base/env/object-store.ts';
import type { ReserveMemory } from '../../base/kv/backups.ts';
import { BackupError } from '../../base/kv/backups.ts';
import type { ScratchFiles } from '../../base/scratch.ts';
import { threshold } from '../../base/thresholds.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { EPOCH_UNIX_MS, TICKS_PER_MS } from '../../base/timestamp.ts';

/** Readers do not depend on these sizes, so they may change between releases. */
export interface BackupSizes {
  /** A block ends with the row that reaches this size before compression. */
  readonly blockBytes: number;
  /** A data file ends with the block that reaches this size after compression. */
  readonly fileBytes: number;
  /** A manifest moves its files to a file list when they have this many blocks. */
  readonly listBlocks: number;
  /** The memory for sorting versions, both when a segment is written and when segments are read. */
  readonly sortBytes: number;
}

export const BACKUP_SIZES = {
  blockBytes: threshold('archive.blockBytes', 1 << 20, 300),
  fileBytes: threshold('archive.fileBytes', 8 << 20, 600),
  listBlocks: threshold('archive.listBlocks', 1024, 2),
  sortBytes: threshold('archive.sortBytes', 4 << 20, 1200),
} as const;

export function backupSizes(): BackupSizes {
  const { blockBytes, fileBytes, listBlocks, sortBytes } = BACKUP_SIZES;
  return {
    blockBytes: blockBytes.value,
    fileBytes: fileBytes.value,
    listBlocks: listBlocks.value,
    sortBytes: sortBytes.value,
  };
}

export interface Archive {
  readonly store: ObjectStore;
  readonly ports: Omit<BackupPorts, 'open'>;
  readonly scratch: ScratchFiles | undefined;
  readonly sizes: BackupSizes;
  readonly signal: AbortSignal;
  readonly randomBytes: (count: number) => Uint8Array;
  /** Counts the memory of listings and of the buffers for whole files, until the operation ends. */
  readonly reserve?: ReserveMemory | undefined;
  /** Set for a restore, which must not store what only a release above the cluster version can read. */
  readonly clusterVersion?: number;
  /** Yields to the event loop. */
  readonly pause: () => Promise<void>;
}

/** The error for one file that is missing or damaged. */
export class DamagedFile extends BackupError {
  readonly file: string;

  /** `problem` continues a sentence whose subject is the file, as in "is missing". */
  constructor({ store }: Archive, file: string, problem: string) {
    super(
      'damaged',
      `backup file "${file}" in "${store.location}" ${problem}`,
      'Copy the file back from another copy of the backup, or restore to a time that does not need it. VERIFY BACKUP lists all damaged files. If it finds none, the file expired while it was being read.',
    );
    this.file = file;
  }
}

export function noBackup({ store }: Archive): BackupError {
  return new BackupError(
    'no_backup',
    `there is no backup in "${store.location}"`,
    'Check the location. A directory must be visible to the node that runs the statement.',
  );
}

export function newerFormat({ store }: Archive, file: string, what: string): BackupError {
  return new BackupError(
    'newer_format',
    `backup file "${file}" in "${store.location}" ${what}`,
    'Use a release that is at least as new as the one that wrote the backup.',
  );
}

/** Formats a timestamp for a message, rounded up to a microsecond, in a form that AS OF SYSTEM TIME accepts. */
export function formatTime(ts: Timestamp): string {
  const micros = Math.ceil(((ts % TICKS_PER_MS) * 1000) / TICKS_PER_MS);
  const unixMs = EPOCH_UNIX_MS + Math.floor(ts / TICKS_PER_MS) + Math.floor(micros / 1000);
  // oxlint-disable-next-line no-restricted-globals -- formats a time, and does not read the clock
  const date = new Date(unixMs);
  if (Number.isNaN(date.getTime())) return 'the requested time';
  const text = date.toISOString().slice(0, -1).replace('T', ' ');
  return `${text}${String(micros % 1000).padStart(3, '0')}+00`;
}

/** Returns a function that reserves the bytes that enter a buffer, until the buffer has reached `bytesMax`. */
export function bufferMeter({ reserve }: Archive, bytesMax: number): ReserveMemory {
  let leftBytes = bytesMax;
  return (bytes) => {
    if (leftBytes === 0) return;
    const more = Math.min(bytes, leftBytes);
    leftBytes -= more;
    reserve?.(more);
  };
}

export function randomName(archive: Pick<Archive, 'randomBytes'>): string {
  return Buffer.from(archive.randomBytes(8)).toString('hex');
}

/** Returns the archive for steps that must not be interrupted. Each call of a store still ends in bounded time. */
export function uninterruptible(archive: Archive): Archive {
  return { ...archive, signal: new AbortController().signal };
}

export async function exists({ store, signal }: Archive, name: string): Promise<boolean> {
  return (await store.read(name, { offset: 0, length: 1 }, signal)) !== undefined;
}
