/** Follows LevelDB's manifest. Each call reads only the records that are new since the previous one, in short steps. */
import type { Disk, DiskFile } from '../../base/env/disk.ts';
import { DiskError } from '../../base/env/disk.ts';
import { EngineError } from './engine.ts';
import { ManifestParser, manifestName } from './manifest.ts';

export const CURRENT = 'CURRENT';
/** Parsing this much takes about 2 ms. It is more than the longest fragment. */
const STEP_BYTES = 256 << 10;

/** The table files of a database at one moment. */
export interface TableVersion {
  readonly manifest: string;
  /** The length of the manifest's complete fragments. */
  readonly manifestBytes: number;
  readonly tables: readonly string[];
}

export class LiveTables {
  readonly #disk: Disk;
  #parser = new ManifestParser();
  #version: TableVersion | undefined;
  #reading: Promise<unknown> = Promise.resolve();

  /** `disk` must be rooted at the LevelDB directory. */
  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /**
   * Returns the same object for as long as nothing changes, and undefined if there is no `CURRENT`. Rejects with
   * `engine_corrupt` if that file or a new record is damaged.
   */
  read(): Promise<TableVersion | undefined> {
    const version = this.#reading.then(() => this.#readNew());
    this.#reading = version.catch(() => (this.#version = undefined));
    return version;
  }

  async #readNew(): Promise<TableVersion | undefined> {
    const current = await this.#disk.readAll(CURRENT);
    if (current === undefined) return undefined;
    const manifest = manifestName(current);
    if (manifest === undefined) throw damaged(CURRENT, 'does not name a manifest');
    const file = await openIfPresent(this.#disk, manifest);
    if (file === undefined) throw damaged(manifest, 'is missing');
    const known = this.#version?.manifest === manifest ? this.#version : undefined;
    if (known === undefined) this.#parser = new ManifestParser();
    try {
      if (!(await this.#parse(file))) throw damaged(manifest, 'contains an invalid record');
    } finally {
      await file.close();
    }
    const { offset, tables } = this.#parser;
    if (known?.manifestBytes === offset) return known;
    const names = Array.from(tables, (number) => `${String(number).padStart(6, '0')}.ldb`);
    return (this.#version = { manifest, manifestBytes: offset, tables: names });
  }

  async #parse(file: DiskFile): Promise<boolean> {
    const parser = this.#parser;
    const size = await file.size();
    for (let end = parser.offset; end < size;) {
      const { offset } = parser;
      end = Math.min(size, offset + STEP_BYTES);
      if (!parser.add(await file.read(offset, end - offset))) return false;
      if (parser.offset === offset) break;
    }
    return parser.isComplete && parser.offset <= size;
  }
}

export async function openIfPresent(disk: Disk, name: string): Promise<DiskFile | undefined> {
  try {
    return await disk.open(name, true);
  } catch (error) {
    if (error instanceof DiskError && error.code === 'disk_missing') return undefined;
    throw error;
  }
}

export function damaged(name: string, how: string): EngineError {
  return new EngineError('engine_corrupt', `state/${name} is damaged: it ${how}`);
}
