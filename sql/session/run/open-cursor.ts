/** Makes a portal fetch the rows of its query as a cursor does. */
import type { Steps } from '../../../base/steps.ts';
import { Yielder } from '../../exec/operator.ts';
import { RowStore } from '../../exec/spill/row-store.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { SessionWith, YieldContext } from '../state/session-context.ts';
import { changedRowTests } from './changed-rows.ts';
import { CursorRows, type Keeping, type RowTest } from './cursor-rows.ts';
import type { Portal } from './portal.ts';
import type { RowStream } from './row-stream.ts';

type CursorContext = YieldContext & SessionWith<'block' | 'portals' | 'settings' | 'keptMemory'>;

interface OpenQuery {
  readonly rows: RowStream;
  readonly columns: Plan['columns'];
}

/** Closes the query if it fails. */
export function* openAsCursor(
  ctx: CursorContext,
  portal: Portal,
  opened: OpenQuery & { readonly plan: Plan },
  keeping: Keeping,
): Steps<void> {
  try {
    const tests = yield* changedRowTests(ctx.block?.txn, opened.plan);
    portal.open(opened, cursorOf(ctx, opened, keeping, tests?.isChanged));
  } catch (error) {
    opened.rows.close();
    throw error;
  }
}

export function cursorOf(
  ctx: CursorContext,
  { rows, columns }: OpenQuery,
  keeping: Keeping,
  skips?: RowTest,
): CursorRows {
  const { workMemBytes } = ctx.settings.config;
  const budget = ctx.portals.budget({ workMemBytes, memory: ctx.keptMemory.forStatement() });
  const ports = { kept: new RowStore(budget, ctx), yielder: new Yielder(ctx), skips };
  return new CursorRows(rows, columns?.length ?? 0, keeping, ports);
}
