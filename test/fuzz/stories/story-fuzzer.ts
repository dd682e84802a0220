/**
 * Runs stories (generated scenarios) on both servers, counts the verdicts, and prints a minimal story for each kind of
 * difference.
 */
import { FAILED, REFUSED } from '../answer.ts';
import { withoutRepetitions } from '../repetitions.ts';
import { intendedInStory } from './intended.ts';
import type { Servers, Step } from './play.ts';
import { outcomeOf, play, recordOf, shrink } from './play.ts';
import type { Story } from './story.ts';
import { stepsOf } from './story.ts';

/** Statements with PostgreSQL's answers. An error is recorded without its message, and a long answer as a hash. */
export type RecordedStory = readonly (readonly [text: string, outcome: string])[];

const SHOWN_LINES_MAX = 8;

export class StoryFuzzer {
  readonly counts = {
    stories: 0,
    same: 0,
    refused: 0,
    intended: 0,
    'due to evaluation order': 0,
    different: 0,
  };
  /** How often each unsupported feature and each intended difference occurred. */
  readonly explained = new Map<string, number>();
  readonly #servers: Servers;
  readonly #print: (line: string) => void;
  readonly #shrinkPlaysMax: number;
  readonly #reported = new Set<string>();
  /** Normalized errors of both servers, from statements on which they returned the same SQLSTATE. */
  readonly #sharedErrors = new Set<string>();
  /**
   * For each pair of differing errors, one example story up to the failing statement, and the number of occurrences.
   */
  readonly #otherErrors = new Map<
    string,
    { steps: readonly Step[]; origin: string; count: number }
  >();

  constructor(servers: Servers, print: (line: string) => void, shrinkPlaysMax: number) {
    this.#shrinkPlaysMax = shrinkPlaysMax;
    this.#servers = servers;
    this.#print = print;
  }

  /**
   * Runs a story and returns it for recording. Returns undefined if a step has the verdict `different`. `origin` tells
   * the reader of a report how to repeat the story.
   */
  async run(story: Story, origin: string): Promise<RecordedStory | undefined> {
    const steps = await play(this.#servers, stepsOf(story));
    this.counts.stories++;
    for (const [i, step] of steps.entries()) {
      const intended = step.verdict === 'same' ? undefined : intendedInStory(step);
      if (step.verdict === 'same') this.#agree(step);
      else if (step.verdict === 'refused') this.#explain('refused', normalizeMessage(step.ours));
      else if (intended !== undefined) this.#explain('intended', intended);
      else if (step.verdict === 'different') await this.#report(steps, origin, 1);
      else {
        const pair = this.#otherErrors.getOrInsertComputed(differenceKeyOf(step), () => ({
          steps: steps.slice(0, i + 1),
          origin,
          count: 0,
        }));
        pair.count++;
      }
    }
    if (steps.some(({ verdict }) => verdict === 'different')) return undefined;
    // A failed statement only aborts the transaction. Where the errors differ, record a syntax error instead, which has
    // the same effect.
    return steps.map(({ text, theirs, verdict }) =>
      verdict === 'same' ? [text, recordOf(theirs)] : ['fail', 'ERROR 42601'],
    );
  }

  /**
   * Reports the statements on which the servers failed with different errors. A statement with two mistakes may
   * legitimately fail with either one. That is assumed if the servers agreed on each of the two errors elsewhere in the
   * run, which is known only at the end.
   */
  async finish(): Promise<void> {
    // Always accept 0A000. It is never in `#sharedErrors`, because statements that Quorate rejects with it are not
    // compared.
    const isKnown = (error: string): boolean =>
      outcomeOf(error) === `ERROR ${REFUSED}` || this.#sharedErrors.has(normalizeMessage(error));
    for (const { steps, origin, count } of this.#otherErrors.values()) {
      const errors = steps.slice(-1).flatMap(({ ours, theirs }) => [ours, theirs]);
      if (errors.every(isKnown)) {
        this.counts['due to evaluation order'] += count;
      } else await this.#report(steps, origin, count);
    }
  }

  #agree({ ours, theirs }: Step): void {
    this.counts.same++;
    if (FAILED.test(ours))
      this.#sharedErrors.add(normalizeMessage(ours)).add(normalizeMessage(theirs));
  }

  #explain(count: 'refused' | 'intended', why: string): void {
    this.counts[count]++;
    this.explained.set(why, (this.explained.get(why) ?? 0) + 1);
  }

  async #report(steps: readonly Step[], origin: string, count: number): Promise<void> {
    this.counts.different += count;
    const kind = steps.slice(-1).map(differenceKeyOf).join();
    const place = `-- ${origin}, statement ${steps.length}`;
    if (this.#reported.has(kind)) {
      this.#print(`${place}: the same errors as above\n`);
      return;
    }
    this.#reported.add(kind);
    const smallest = await shrink(this.#servers, steps, this.#shrinkPlaysMax);
    this.#print(place);
    for (const { text } of smallest) this.#print(`${text};`);
    const { ours = '', theirs = '' } = smallest.at(-1) ?? {};
    this.#print(`  PostgreSQL ${excerptOf(theirs, ours)}`);
    this.#print(`  Quorate    ${excerptOf(ours, theirs)}\n`);
  }
}

/** Returns an answer from its first line that differs from `other`, with long repetitions as a count. */
function excerptOf(answer: string, other: string): string {
  const [lines, others] = [answer.split('\n'), other.split('\n')];
  const differing = lines.findIndex((line, i) => line !== others[i]);
  const start = lines.length > SHOWN_LINES_MAX ? Math.max(0, differing) : 0;
  const shown = JSON.stringify(lines.slice(start, start + SHOWN_LINES_MAX).join('\n'));
  const place = lines.length > SHOWN_LINES_MAX ? `from line ${start + 1} of ${lines.length}: ` : '';
  return place + withoutRepetitions(shown);
}

/** Normalizes a message by masking its quoted names and numbers. */
function normalizeMessage(text: string): string {
  return text.replace(/(?<!^ERROR )(?:"[^"]*"|\b\w*\d\w*\b)/g, '_');
}

/**
 * Returns the key by which differences are deduplicated. Differing rows are rare and serious, so their key is the full
 * statement with its rows.
 */
function differenceKeyOf({ text, ours, theirs }: Step): string {
  const errors = [ours, theirs].map((answer) =>
    FAILED.test(answer) ? normalizeMessage(answer) : '',
  );
  return errors.join('') === '' ? `${text} ${recordOf(ours)}` : errors.join(' / ');
}
