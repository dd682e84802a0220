/** Drops the temporary tables that were created with ON COMMIT DROP. */
import type { Steps } from '../../../base/steps.ts';
import { TEMPORARY_SCHEMA } from '../../catalog/temporary/temporary-ids.ts';
import { dropObjects } from '../../objects/drop-statement.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { makeEditor } from './session-editor.ts';

/**
 * Drops the ON COMMIT DROP tables and their dependents, without notices. Called just before the transaction commits.
 */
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
