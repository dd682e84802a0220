/**
 * Rows put aside by a hash of their keys, so that each part can be worked on for itself: what has one key is in one part.
 * A part that is still too large is parted again, by another hash.
 */
import { must } from '../../../src/base/assert.ts';
import type { ScratchFiles } from '../../../src/base/scratch.ts';
import type { Row } from '../../types/datum.ts';
import type { RowKey } from '../row-keys.ts';
import { RowFile } from './row-file.ts';
import { hashOf } from '../row-keys.ts';

const PARTS = 32;
/** What cannot be parted any more has one key, or very few. */
export const LEVELS_MAX = 5;

export class Partitions {
  readonly files: readonly RowFile[];
  readonly #level: number;
  #keyless = 0;

  constructor(scratch: ScratchFiles, level: number) {
    this.files = Array.from({ length: PARTS }, () => new RowFile(scratch));
    this.#level = level;
  }

  /** Undefined: a key that equals none, whose rows may be anywhere. */
  add(key: RowKey | undefined, row: Row): void {
    const part = key === undefined ? this.#keyless++ : hashOf(key, this.#level);
    must(this.files[part % PARTS]).add(row);
  }

  close(): void {
    for (const file of this.files) file.close();
  }
}
