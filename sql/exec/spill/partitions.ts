/**
 * Hash partitioning of spilled rows. All rows with the same key go to the same partition, so each can be processed
 * independently. A partition that is still too large is partitioned again with a different hash function.
 */
import { must } from '../../../base/assert.ts';
import type { ScratchFiles } from '../../../base/scratch.ts';
import type { Row } from '../../types/datum.ts';
import type { StatementMemory } from '../node-memory.ts';
import type { RowKey } from '../row-keys.ts';
import { RowFile } from './row-file.ts';
import { hashOf } from '../row-keys.ts';
import { threshold } from '../../../base/thresholds.ts';

const PARTS = threshold('partitions.PARTS', 32, 4);
/** The deepest level of recursive partitioning. A partition that is still too large then has very few distinct keys. */
export const LEVELS_MAX = 5;

export class Partitions {
  readonly files: readonly RowFile[];
  readonly #level: number;
  #keyless = 0;

  constructor(scratch: ScratchFiles, level: number, memory: StatementMemory | undefined) {
    this.files = Array.from({ length: PARTS.value }, () => new RowFile(scratch, memory));
    this.#level = level;
  }

  /**
   * Adds a row to the partition of its key. Rows with an undefined key match nothing and are distributed round-robin.
   */
  add(key: RowKey | undefined, row: Row): void {
    const part = key === undefined ? this.#keyless++ : hashOf(key, this.#level);
    must(this.files[part % PARTS.value]).add(row);
  }

  close(): void {
    for (const file of this.files) file.close();
  }
}
