/** `coord.revision()` and `coord.last_revision()`: the timestamps of a transaction's snapshot and of a commit. */
import { wait } from '../../base/steps.ts';
import type { CoordFunction } from '../session/node/coord-function.ts';
import { REPEATABLE, SHOWS_SNAPSHOT } from '../functions/replay-rules.ts';

/** Returns the position from which a watch continues after what the transaction reads. */
export const REVISION_FUNCTION: CoordFunction = {
  symbol: 'revision',
  rule: SHOWS_SNAPSHOT,
  declaration: 'revision() RETURNS bigint STABLE',
  *run(ctx, _args, { pastTs }) {
    const block = ctx.ensureBlock();
    const historical = pastTs ?? block.asOf;
    if (historical !== undefined) return BigInt(historical);
    // A reservation would advance the snapshot (TXN-22), and the watch would then repeat changes that were listed.
    if (ctx.statement?.facts !== undefined) ctx.statement.facts.isExempt = true;
    const ts = yield* wait(block.txn.takeSnapshot());
    // A gather does not publish its result, so a later commit could otherwise get a lower timestamp.
    if (block.revision !== ts) yield* wait(ctx.shared.kv.advanceClock(ts));
    block.revision = ts;
    return BigInt(ts);
  },
};

export const LAST_REVISION_FUNCTION: CoordFunction = {
  symbol: 'last_revision',
  rule: REPEATABLE,
  declaration: 'last_revision() RETURNS bigint STABLE',
  isUnfenced: true,
  run: ({ lastCommitTs }) => wait(lastCommitTs === undefined ? null : BigInt(lastCommitTs)),
};
