/**
 * Verifies the checksums of LevelDB's table files (scrubbing).
 *
 * As classic-level configures it, LevelDB does not verify table files. A damaged file yields wrong or missing values,
 * and compaction then rewrites them with valid checksums (ADR 0019, ENGINE-6). So all files are verified before the
 * database is opened (ADR 0055), and then one by one in the background while it is open.
 *
 * LevelDB also silently skips damaged parts of its write-ahead log. `CheckedEngine` detects that.
 */
import type { Disk } from '../../base/env/disk.ts';
import type { Scheduler } from '../../base/env/env.ts';
import { allEnded } from '../../base/maybe-promise.ts';
import { CURRENT, LiveTables, damaged, openIfPresent } from './live-tables.ts';
import { findDamage } from './table-file.ts';
import { yieldToForeground } from '../../base/run-queue.ts';

/** Pause between two files during background verification. */
const PAUSE_MS = 1_000;
/** At startup, this many files are read at a time, so that the disk works while the checksums are computed. */
const READERS = 4;

export class LevelFiles {
  readonly #disk: Disk;
  readonly #scheduler: Scheduler;
  readonly #live: LiveTables;

  /** `disk` must be rooted at the LevelDB directory. */
  constructor(disk: Disk, scheduler: Scheduler) {
    this.#disk = disk;
    this.#scheduler = scheduler;
    this.#live = new LiveTables(disk);
  }

  /** Verifies every live table file. Rejects with `engine_corrupt` at the first one that is damaged or missing. */
  async check(pauseMs = 0): Promise<void> {
    const names = (await this.#tables()).toReversed();
    const readers = Array.from({ length: pauseMs > 0 ? 1 : READERS }, () =>
      this.#checkEach(names, pauseMs),
    );
    await allEnded(readers);
  }

  /** Takes files from the end of the list, and empties it if one is damaged. */
  async #checkEach(names: string[], pauseMs: number): Promise<void> {
    const reader = new FileReader(this.#disk);
    for (let name = names.pop(); name !== undefined; name = names.pop()) {
      const file = await (pauseMs > 0 ? this.#disk : reader).readAll(name);
      const offset =
        file === undefined ? 0 : await findDamage(file, () => yieldToForeground(this.#scheduler));
      // A compaction may have removed the file in the meantime, so check that it is still live.
      if (offset !== undefined && (await this.#tables()).includes(name)) {
        const how = file === undefined ? 'is missing' : `has an invalid block at offset ${offset}`;
        names.length = 0;
        throw damaged(name, how);
      }
      if (pauseMs > 0) await this.#scheduler.sleep(pauseMs);
    }
  }

  /** Verifies all files repeatedly in the background, until one is found damaged. */
  scrubInBackground(onDamage: (error: unknown) => void): void {
    const next = (): void => {
      this.check(PAUSE_MS).then(() => this.#scheduler.after(PAUSE_MS, next), onDamage);
    };
    this.#scheduler.after(PAUSE_MS, next);
  }

  async #tables(): Promise<readonly string[]> {
    const version = await this.#live.read();
    if (version !== undefined) return version.tables;
    const names = await this.#disk.list();
    // Without table files this is a new database. Any other files are left over from an interrupted first open.
    if (!names.some((name) => name.endsWith('.ldb'))) return [];
    throw damaged(CURRENT, 'is missing');
  }
}

/** Reads one file after another into the same buffer, because new memory costs more than the checksums. */
class FileReader {
  readonly #disk: Disk;
  #buffer = Buffer.alloc(0);

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** The result is valid until the next call. */
  async readAll(name: string): Promise<Buffer | undefined> {
    const file = await openIfPresent(this.#disk, name);
    if (file === undefined) return undefined;
    try {
      const size = await file.size();
      if (size > this.#buffer.length) this.#buffer = Buffer.allocUnsafeSlow(size);
      return this.#buffer.subarray(0, await file.readInto(0, this.#buffer.subarray(0, size)));
    } finally {
      await file.close();
    }
  }
}
