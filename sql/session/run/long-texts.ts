/**
 * Texts that take long to parse and to plan: the session yields between the parts of that work. Short texts read no
 * clock.
 */
import type { Steps } from '../../../src/base/steps.ts';
import type { Work } from '../../../src/base/work.ts';
import { atOnce } from '../../../src/base/work.ts';
import { Breather } from '../../exec/operator.ts';
import { SLICE_MS } from '../../exec/time-slice.ts';
import type { ParsedStatement } from '../../parser/ast-statement.ts';
import type { SessionContext } from '../session-context.ts';
import { parseInParts } from '../../parser/parse.ts';
import { CACHED_LENGTH_MAX } from './statement-cache.ts';

const LONG_LENGTH = 1024;

export function* parsedText(ctx: SessionContext, text: string): Steps<readonly ParsedStatement[]> {
  // NB: a slice begins when it is first asked for.
  if (text.length > LONG_LENGTH) ctx.slice.spentMs();
  if (text.length <= CACHED_LENGTH_MAX) return ctx.shared.statements.parse(text);
  return yield* new Breather(ctx).through(parseInParts(text));
}

export function* inStages<T>(ctx: SessionContext, text: string, work: Work<T>): Steps<T> {
  if (text.length <= LONG_LENGTH) return atOnce(work);
  const breather = new Breather(ctx);
  if (ctx.slice.spentMs() >= SLICE_MS) {
    // NB: the first time leads only to the end of the turn in which the text came.
    yield* breather.giveWay();
    yield* breather.giveWay();
  }
  return yield* breather.through(work);
}
