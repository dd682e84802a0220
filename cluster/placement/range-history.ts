/**
 * The controller's memory of each range between surveys: when it last changed, had a failed step, or had traffic. A new
 * controller starts without history, so at first it only makes repairs.
 */
import type { RangeId } from '../../base/ids.ts';
import type { RangeView } from './planner/cluster-view.ts';
import type { RangeFacts } from './range-facts.ts';
import type { SurveyedRange } from './survey.ts';

interface Entry {
  last: SurveyedRange;
  /** The last reported measurements. They are kept across a leader change, because a new leader has none yet. */
  facts: RangeFacts | undefined;
  restsUntilMs: number;
  warmMs: number;
  /** Since when the range has had traffic without a pause, and the same main gateway. */
  usedSinceMs: number;
  seenMs: number;
  failure: { readonly why: string; readonly untilMs: number; readonly count: number } | undefined;
}

/**
 * Cooldowns during which a range is not rebalanced: after it is first seen, and after its leader or replicas have
 * changed.
 */
const FIRST_COOLDOWN_MS = 8000;
const COOLDOWN_MS = 30_000;
/** Delay after a failed step. It doubles with each further failure (exponential backoff). */
const RETRY_MS = 2000;
const RETRY_MAX_MS = 60_000;
/** A range that has had no leader for this long is forgotten, and later treated as new. */
const FORGOTTEN_MS = 60_000;
/** A range is cold while it gets fewer requests per second than this. */
const COLD_LOAD = 5;
/** Traffic must last this long before leadership follows it. */
const STEADY_USE_MS = 30_000;

export class RangeHistory {
  readonly #entries = new Map<RangeId, Entry>();
  readonly #mergeAfterMs: number;

  constructor(mergeAfterMs: number) {
    this.#mergeAfterMs = mergeAfterMs;
  }

  /** Records a surveyed range, and returns its measurements, its cooldown state and whether it is cold. */
  note(
    range: SurveyedRange,
    now: number,
  ): Pick<RangeView, 'facts' | 'rest' | 'isCold' | 'isSteadilyUsed'> {
    const entry = this.#entryOf(range, now);
    const { descriptor, leader } = entry.last;
    if (descriptor.generation !== range.descriptor.generation) entry.facts = undefined;
    else if (leader !== range.leader || descriptor.edition !== range.descriptor.edition) {
      entry.restsUntilMs = now + COOLDOWN_MS;
    }
    entry.last = range;
    entry.seenMs = now;
    const gateway = entry.facts?.gateway;
    entry.facts = range.facts ?? entry.facts;
    const isWarm = (entry.facts?.load ?? 0) >= COLD_LOAD;
    if (isWarm) entry.warmMs = now;
    if (!isWarm || entry.facts?.gateway !== gateway) entry.usedSinceMs = now;
    const hasFailed = now < (entry.failure?.untilMs ?? 0);
    const rest = now < entry.restsUntilMs ? 'new' : 'none';
    const isCold = now - entry.warmMs >= this.#mergeAfterMs;
    const isSteadilyUsed = now - entry.usedSinceMs >= STEADY_USE_MS;
    return { facts: entry.facts, rest: hasFailed ? 'failed' : rest, isCold, isSteadilyUsed };
  }

  /** Records the result of a step. `whyNot` is the reason for a failure, or undefined on success. */
  noteEnd(id: RangeId, whyNot: string | undefined, now: number): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    const count = entry.failure?.count ?? 0;
    const untilMs = now + Math.min(RETRY_MAX_MS, RETRY_MS * 2 ** count);
    entry.failure = whyNot === undefined ? undefined : { why: whyNot, untilMs, count: count + 1 };
    if (whyNot === undefined) entry.restsUntilMs = now + COOLDOWN_MS;
  }

  /** Returns the failure reasons of the ranges that are waiting for a retry. */
  failures(now: number): (readonly [RangeId, string])[] {
    return [...this.#entries].flatMap(([id, { failure }]) =>
      failure !== undefined && now < failure.untilMs ? [[id, failure.why] as const] : [],
    );
  }

  forgetUnseen(now: number): void {
    for (const [id, { seenMs }] of this.#entries) {
      if (now - seenMs > FORGOTTEN_MS) this.#entries.delete(id);
    }
  }

  #entryOf(last: SurveyedRange, now: number): Entry {
    const { rangeId } = last.descriptor;
    let entry = this.#entries.get(rangeId);
    if (entry === undefined) {
      const times = {
        restsUntilMs: now + FIRST_COOLDOWN_MS,
        warmMs: now,
        usedSinceMs: now,
        seenMs: now,
      };
      entry = { last, facts: undefined, failure: undefined, ...times };
      this.#entries.set(rangeId, entry);
    }
    return entry;
  }
}
