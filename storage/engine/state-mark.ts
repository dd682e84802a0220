/**
 * The state mark is a small file next to the Raft log that describes the engine from outside. It stores the format
 * version, and the number of the last batch that other durable state depends on. An engine with fewer batches has lost
 * data (ENGINE-6).
 *
 * If the file does not exist, the engine is empty or has format version 1. The manual lists the versions.
 */
import type { Disk } from '../../base/env/disk.ts';
import { crc32Text } from '../../base/checksum.ts';
import { EngineError } from './engine.ts';
import { PREVIOUS_VERSION, RELEASE_VERSION } from '../../base/version.ts';

const FILE = 'state-mark';

/** The format number of a data directory. A release refuses a directory whose number is above its own. */
export interface StoredFormat {
  readonly version: number;
  /** Resolves when the number is durable. Calls take effect in order. */
  setVersion(version: number): Promise<void>;
}

interface Mark {
  readonly version: number;
  readonly batches: number;
}

export class StateMark implements StoredFormat {
  readonly #disk: Disk;
  /** Undefined until the file exists. */
  #stored: Mark | undefined;
  #written: Promise<void> = Promise.resolve();

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Reads the file, and returns its batch number if it exists. */
  async read(): Promise<number | undefined> {
    this.#stored = await readStateMark(this.#disk);
    return this.#stored?.batches;
  }

  get version(): number {
    return this.#stored?.version ?? RELEASE_VERSION;
  }

  /** Must precede the first write to the engine, because a node writes at least the previous release's format. */
  raiseToWrittenFormat(): Promise<void> {
    return this.setVersion(Math.max(this.version, PREVIOUS_VERSION));
  }

  setVersion(version: number): Promise<void> {
    return this.#update({ version });
  }

  setBatches(batches: number): Promise<void> {
    return this.#update({ batches });
  }

  #update(change: Partial<Mark>): Promise<void> {
    this.#written = this.#written.then(async () => {
      const stored = this.#stored;
      const mark = { version: this.version, batches: stored?.batches ?? 0, ...change };
      if (mark.version === stored?.version && mark.batches === stored.batches) return;
      await writeStateMark(this.#disk, mark);
      this.#stored = mark;
    });
    return this.#written;
  }
}

/**
 * Reads the state mark, or returns undefined if the file does not exist. Rejects if it is damaged or from a newer
 * format version.
 */
async function readStateMark(disk: Disk): Promise<Mark | undefined> {
  const text = (await disk.readAll(FILE))?.toString('latin1');
  if (text === undefined) return undefined;
  const match = /^(format (\d+), batches (\d+), checksum )(\d+)\n$/.exec(text);
  if (match === null || crc32Text(match[1] ?? '') !== Number(match[4])) {
    throw new EngineError(
      'engine_corrupt',
      `raft/${FILE} is damaged: invalid contents or checksum mismatch`,
    );
  }
  const version = Number(match[2]);
  if (version > RELEASE_VERSION) {
    throw new EngineError(
      'engine_version',
      `the data has format version ${version}, but this program supports only up to ${RELEASE_VERSION}: ` +
        'run the version that wrote the data, or a newer one',
    );
  }
  return { version, batches: Number(match[3]) };
}

/** Replaces the state mark. It is durable when the promise resolves. */
function writeStateMark(disk: Disk, { version, batches }: Mark): Promise<void> {
  const text = `format ${version}, batches ${batches}, checksum `;
  return disk.replace(FILE, Buffer.from(`${text}${crc32Text(text)}\n`));
}
