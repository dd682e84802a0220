/** What the copies of an online schema change use of their session, and whether another session could continue them. */
import { must } from '../../../base/assert.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { RepeatedIds } from '../../ddl/repeated-ids.ts';
import { NeedsOneTransaction, type CopyPorts } from '../../exec/online/copy-ports.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import { execPorts } from '../run/execution.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';

/** Settings that only `current_setting` could bring into a row. */
const WITHOUT_EFFECT_ON_ROWS = /^(application_name|\w*work_mem|\w+_timeout)$/;

/** Returns the ports for one run of the statement, in the session's current transaction. */
export function copyPortsOf(ctx: SessionContext, ids: RepeatedIds): CopyPorts {
  const block = must(ctx.block);
  const { kv, env } = ctx.shared;
  const effectCount = (): number =>
    block.routineAccessCount + block.txn.mark().writeSeq + ctx.notifications.count;
  const watchSideEffects = (): (() => void) => {
    const before = effectCount();
    const idBefore = block.versions?.id;
    return () => {
      // The copies are published at a newer snapshot.
      const isHeld = block.txn.mark().holdsSnapshot === true;
      // A stored id must stay above the horizon until its rows are visible.
      const hasTakenId = block.versions?.id !== idBefore;
      if (isHeld || hasTakenId || effectCount() !== before || hasUsedAlteredSequence(block, ids))
        throw new NeedsOneTransaction();
    };
  };
  const dependsOnSession = (): boolean =>
    block.hasReadSession ||
    block.drawOrder.draws.nowTs !== TS_MAX ||
    block.versions !== undefined ||
    ctx.random.mark() !== undefined ||
    ctx.temporary.isInUse;
  const format = new SessionEvalContext(ctx);
  const { clock, scheduler } = env;
  return { ...execPorts(ctx), kv, clock, scheduler, format, watchSideEffects, dependsOnSession };
}

/** Each run copies the live state of a sequence that it alters, and would so hand out the drawn numbers again. */
function hasUsedAlteredSequence(
  { drawOrder, catalog }: TransactionBlock,
  ids: RepeatedIds,
): boolean {
  return drawOrder.draws.sequences.some(
    ({ sequence: { id } }) =>
      !ids.isNew(id) && catalog.mark().changes.some((each) => each.id === id),
  );
}

/** Returns what two sessions must have in common, so that a statement derives the same rows in both. */
export function copyInputsOf({ settings, shared, random, temporary }: SessionContext): unknown {
  const { user, sessionUser, searchPath } = settings.config;
  const values = [...settings.chosenValues(), ...settings.applicationValues()]
    .filter(([name]) => !WITHOUT_EFFECT_ON_ROWS.test(name))
    .map(([name, value]) => `${name}=${value}`);
  const roles = [user, sessionUser].map(({ oid, name }) => [oid, name]);
  return [
    shared.catalogCache.database,
    roles,
    searchPath,
    values.sort(),
    random.mark() !== undefined,
    temporary.isInUse,
  ];
}
