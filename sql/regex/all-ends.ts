/**
 * Finds the end of the preferred match for every start position, in one backward pass over the text. This is slower per
 * character than the DFA. But it avoids quadratic time when each of many short matches has to scan far ahead.
 */
import type { Subject } from './automaton.ts';
import type { Matcher } from './matcher.ts';
import type { Preference } from './syntax.ts';
import { spend } from '../../base/work-budget.ts';

const NONE = -1;

/** Returns the match end for each start position, or -1 where no match starts. */
export function allEnds(matcher: Matcher, subject: Subject, prefers: Preference): Int32Array {
  const { code, start } = matcher.program;
  const { text, conditionsAt } = subject;
  const better = prefers === 'short' ? Math.min : Math.max;
  const entries = [start, ...code.flatMap((each) => (each.op === 'take' ? [each.next] : []))];
  const ends = new Int32Array(text.length + 1).fill(NONE);
  let behind = new Int32Array(code.length).fill(NONE);
  let here = new Int32Array(code.length);
  for (let at = text.length; at >= 0; at--) {
    const isInPair = (text.charCodeAt(at) & 0xfc00) === 0xdc00;
    if (isInPair) continue;
    const conditions = conditionsAt?.(at) ?? 0;
    const letter = at < text.length ? (text.codePointAt(at) ?? 0) : undefined;
    here.fill(NONE);
    for (const entry of new Set(entries)) {
      here[entry] = bestFrom(entry, at, conditions, letter, behind);
    }
    ends[at] = here[start] ?? NONE;
    [behind, here] = [here, behind];
  }
  return ends;

  function bestFrom(
    entry: number,
    at: number,
    conditions: number,
    character: number | undefined,
    next: Int32Array,
  ): number {
    const seen = new Set<number>();
    const waiting = [entry];
    let best = NONE;
    const offer = (end: number): void => {
      if (end !== NONE) best = best === NONE ? end : better(best, end);
    };
    for (let i = waiting.pop(); i !== undefined; i = waiting.pop()) {
      if (seen.has(i)) continue;
      seen.add(i);
      const instruction = code[i];
      if (instruction === undefined || instruction.op === 'done') offer(at);
      else if (instruction.op === 'fork') waiting.push(...instruction.next);
      else if (instruction.op === 'when') {
        if ((conditions & (1 << instruction.condition)) !== 0) waiting.push(instruction.next);
      } else if (character !== undefined && matcher.has(instruction.set, character)) {
        offer(next[instruction.next] ?? NONE);
      }
    }
    spend(seen.size);
    return best;
  }
}
