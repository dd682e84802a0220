/** `coord.revision()`: the position from which a watch continues after what the transaction reads. */
import { wait } from '../../../src/base/steps.ts';
import type { CoordFunction } from './coord-function.ts';

export const REVISION_FUNCTION: CoordFunction = {
  symbol: 'revision',
  declaration: 'revision() RETURNS bigint STABLE',
  *run(ctx) {
    return BigInt(yield* wait(ctx.ensureBlock().txn.pinSnapshot()));
  },
};
