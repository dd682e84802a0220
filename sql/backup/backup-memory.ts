/** Counts what a statement holds of a backup against the node's memory, until the statement ends. */
import type { ReserveMemory } from '../../base/kv/backups.ts';
import type { Steps } from '../../base/steps.ts';
import { SqlError } from '../errors/sql-error.ts';
import { MemoryBudget } from '../exec/memory-budget.ts';
import type { SessionWith } from '../session/state/session-context.ts';

/** The blocks that a reader prefetches and sorts, and the batches of a restore. They do not grow with the backup. */
export const BUFFER_BYTES = 16 << 20;

const HINT =
  'Retry when fewer statements are running, or use a node with more --memory. RESTORE DATABASE and RESTORE TABLE need less memory than RESTORE CLUSTER.';

export function* withBackupMemory<T>(
  ctx: SessionWith<'keptMemory'>,
  work: (reserve: ReserveMemory) => Steps<T>,
): Steps<T> {
  const memory = ctx.keptMemory.forStatement();
  const budget = new MemoryBudget('backup that is being read', { workMemBytes: Infinity, memory });
  try {
    return yield* work((bytes) => {
      try {
        budget.add(bytes, 0);
      } catch (error) {
        throw error instanceof SqlError ? error.with({ hint: HINT }) : error;
      }
    });
  } finally {
    memory.end();
  }
}
