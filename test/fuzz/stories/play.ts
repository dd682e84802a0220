/**
 * Runs the statements of a story (a generated scenario) on both Quorate and PostgreSQL, and shrinks a story that
 * exposes a difference.
 */
import { createHash } from 'node:crypto';
import type { Client } from '../answer.ts';
import { FAILED, REFUSED, answerTo, isInternal } from '../answer.ts';
import type { Compared } from '../comparison.ts';

export interface Servers {
  readonly ours: Client;
  readonly theirs: Client;
}

/**
 * How the two servers' answers to a statement compare.
 * - `same`: the same rows and command tag, or the same SQLSTATE.
 * - `refused`: Quorate answered 0A000, so the statement was not sent to PostgreSQL.
 * - `other error`: both failed, with different SQLSTATEs. Their states still agree.
 * - `different`: anything else, including every XX000 of Quorate. The story ends here.
 */
export type Verdict = 'same' | 'refused' | 'other error' | 'different';

export interface Step extends Compared {
  readonly verdict: Verdict;
}

/**
 * Sent to PostgreSQL instead of a statement that Quorate does not support, so that an open transaction aborts on both
 * servers.
 */
const FAILING = { text: 'select 1 / 0' };
const RECORDED_CHARS_MAX = 500;

/** Returns the answer, reduced to its SQLSTATE if it is an error. */
export function outcomeOf(answer: string): string {
  return FAILED.exec(answer)?.[0] ?? answer;
}

/** Checks an answer against its recorded form, which is its outcome or the result of `recordOf`. */
export function matchesRecord(answer: string, record: string): boolean {
  return record === outcomeOf(answer) || record === recordOf(answer);
}

/** Returns the outcome, or its hash if it is long. */
export function recordOf(answer: string): string {
  const outcome = outcomeOf(answer);
  if (outcome.length <= RECORDED_CHARS_MAX) return outcome;
  return `MD5 ${createHash('md5').update(outcome).digest('hex')}`;
}

/** Removes what the previous story has left in the session and in the schemas `f` and `f2`. */
export async function startStory(client: Client): Promise<void> {
  await client.query('rollback');
  await client.query('discard all');
  await client.query('drop schema if exists f, f2 cascade');
  await client.query('create schema f; set search_path = f');
}

/** Runs the statements on both servers. Stops after the first step whose verdict is `different`. */
export async function play({ ours, theirs }: Servers, texts: readonly string[]): Promise<Step[]> {
  await Promise.all([startStory(ours), startStory(theirs)]);
  const steps: Step[] = [];
  for (const text of texts) {
    const our = await answerTo(ours, { text });
    const isRefused = outcomeOf(our) === `ERROR ${REFUSED}`;
    const their = await answerTo(theirs, isRefused ? FAILING : { text });
    const verdict = isRefused ? 'refused' : verdictOf(our, their);
    steps.push({ text, ours: our, theirs: their, verdict });
    if (verdict === 'different') break;
  }
  return steps;
}

function verdictOf(ours: string, theirs: string): Verdict {
  if (isInternal(ours)) return 'different';
  if (outcomeOf(ours) === outcomeOf(theirs)) return 'same';
  return FAILED.test(ours) && FAILED.test(theirs) ? 'other error' : 'different';
}

/**
 * Shrinks a story by removing ever shorter runs of statements, as long as each server's outcome for the last statement
 * stays the same.
 */
export async function shrink(
  servers: Servers,
  steps: readonly Step[],
  playsMax: number,
): Promise<readonly Step[]> {
  let best = steps;
  let plays = 0;
  const tryWith = async (kept: readonly Step[]): Promise<boolean> => {
    if (++plays > playsMax) return false;
    const texts = kept.map(({ text }) => text);
    const played = await play(servers, texts);
    const isKept = played.length === kept.length && endingOf(played) === endingOf(steps);
    if (isKept) best = played;
    return isKept;
  };
  // First try to remove all failed and read-only statements at once, since they rarely matter.
  const hasEffect = ({ text, ours }: Step): boolean =>
    !FAILED.test(ours) && !text.startsWith('select');
  await tryWith(steps.filter((step, i) => hasEffect(step) || i === steps.length - 1));
  for (const length of [8, 3, 1]) {
    for (let end = best.length - 1; end >= length; end -= length) {
      await tryWith(best.toSpliced(end - length, length));
    }
  }
  return best;
}

function endingOf(steps: readonly Step[]): string {
  const last = steps.at(-1);
  return [
    last?.verdict,
    ...[last?.ours, last?.theirs].map((a) => FAILED.exec(a ?? '')?.[1]),
  ].join();
}
