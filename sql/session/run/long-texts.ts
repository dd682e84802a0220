/**
 * Parses and plans long SQL texts in stages, yielding to the event loop in between. Short texts skip this, and do not
 * even read the clock.
 */
import { cancellationOf } from '../../../base/cancellation.ts';
import type { Steps } from '../../../base/steps.ts';
import { type Work, runToCompletion } from '../../../base/work.ts';
import { noRoomForText } from '../../errors/out-of-memory.ts';
import { Yielder } from '../../exec/operator.ts';
import { SLICE_MS } from '../../../base/run-queue.ts';
import type { ParsedStatement } from '../../parser/ast/ast-statement.ts';
import { parseInParts } from '../../parser/parse.ts';
import { sized } from '../../parser/statement-size.ts';
import { CACHED_LENGTH_MAX } from './statement-cache.ts';
import type { SessionWith, YieldContext } from '../state/session-context.ts';
import { threshold } from '../../../base/thresholds.ts';

const LONG_LENGTH = threshold('long-texts.LONG_LENGTH', 1024, 16);
/** The peak memory of a statement, as a multiple of its syntax tree or of its plan. */
const TREE_FACTOR = 5;
const PLAN_FACTOR = 2;

export function* parsedText(
  ctx: YieldContext & SessionWith<'shared.statements'>,
  text: string,
): Steps<readonly ParsedStatement[]> {
  // The time slice begins at the first call of `spentMs`. Start it now, so that it includes the parsing.
  if (text.length > LONG_LENGTH.value) ctx.slice.spentMs();
  if (text.length <= CACHED_LENGTH_MAX.value) return ctx.shared.statements.parse(text);
  return yield* new Yielder(ctx).through(charged(ctx, parseInParts(text), TREE_FACTOR));
}

export function* inStages<T>(ctx: YieldContext, text: string, work: Work<T>): Steps<T> {
  if (text.length <= LONG_LENGTH.value) return runToCompletion(work);
  const yielder = new Yielder(ctx);
  if (ctx.slice.spentMs() >= SLICE_MS) {
    // Yield twice, because the first yield only reaches the end of the event-loop iteration in which the text arrived.
    yield* yielder.yieldNow();
    yield* yielder.yieldNow();
  }
  return yield* yielder.through(charged(ctx, work, PLAN_FACTOR));
}

/** Charges what `work` builds. Otherwise many long statements would fill the heap together, and none would finish. */
function* charged<T>({ signal }: YieldContext, work: Work<T>, factor: number): Work<T> {
  const { memory } = cancellationOf(signal);
  for (let peakBytes = 0; ;) {
    const { value: step, bytes } = sized(() => work.next());
    peakBytes += bytes * factor;
    if (memory?.coverPeak(peakBytes) === false) throw noRoomForText();
    if (step.done === true) return step.value;
    yield step.value;
  }
}
