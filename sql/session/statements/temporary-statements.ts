/** The end of temporary tables that were made ON COMMIT DROP. */
import type { Steps } from '../../../src/base/steps.ts';
import { TEMPORARY_SCHEMA } from '../../catalog/temporary/temporary-ids.ts';
import { dropObjects } from '../../schema/drop-objects.ts';
import type { SessionContext } from '../session-context.ts';
import type { TransactionBlock } from '../transaction-block.ts';
import { makeEditor } from './session-editor.ts';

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
