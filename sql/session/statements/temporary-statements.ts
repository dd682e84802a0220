/** The ends of temporary objects that no DROP brings: ON COMMIT DROP, and DISCARD. */
import type { Steps } from '../../../src/base/steps.ts';
import { TEMPORARY_SCHEMA } from '../../catalog/temporary/temporary-ids.ts';
import { dropObjects } from '../../schema/drop-objects.ts';
import type { SessionContext } from '../session-context.ts';
import type { TransactionBlock } from '../transaction-block.ts';
import { makeEditor } from './schema-statements.ts';

/** Before the block commits; with all that depends on them, and without a word. */
export function* dropAtCommit(ctx: SessionContext, block: TransactionBlock): Steps<void> {
  const names = ctx.temporary
    .tables()
    .filter(({ traits }) => traits?.onCommit === 'drop')
    .map(({ name }) => ({ catalog: undefined, schema: TEMPORARY_SCHEMA, name, position: 0 }));
  const hooks = { note: () => undefined, buildLater: undefined };
  for (const name of names) {
    yield* dropObjects(makeEditor(ctx, block, { text: '' }, hooks).asSuperuser(), {
      kind: 'drop',
      objectType: 'table',
      names: [name],
      ifExists: true,
      concurrently: false,
      cascade: true,
      position: 0,
    });
  }
}

/** It is undone with its transaction, as a DROP is. */
export function discardTemporary(ctx: SessionContext): void {
  if (!ctx.temporary.isInUse) return;
  ctx.block ??= ctx.newBlock(false);
  ctx.temporary.discard();
}
