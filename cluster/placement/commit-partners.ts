/**
 * Counts the other ranges that take part in the commits which a range anchors. It keeps a fixed number of counters
 * (Misra and Gries, 1982), and so finds every range that takes part in a large share of the commits.
 */
import type { Key, Span } from '../../base/span.ts';
import { threshold } from '../../base/thresholds.ts';

/** A range, named by its start key, and the commits per second that it shares with the reporting range. */
export type Partner = readonly [start: Key, commits: number];

const COUNTERS = threshold('commit-partners.COUNTERS', 32, 1);
/** Commits with more participants are not counted. No placement would bring all of those together. */
const PARTICIPANTS_MAX = threshold('commit-partners.PARTICIPANTS_MAX', 12, 2);
/** A partner is reported if it takes part in this fraction of the range's commits. */
const SHARE_MIN = 0.25;
const PARTNERS_MAX = threshold('commit-partners.PARTNERS_MAX', 8, 1);

export class CommitPartners {
  readonly #counts = new Map<Key, number>();

  note(own: Span, participants: readonly Span[]): void {
    if (participants.length > PARTICIPANTS_MAX.value) return;
    for (const { start } of participants) if (start !== own.start) this.#count(start);
  }

  #count(start: Key): void {
    const counts = this.#counts;
    const count = counts.get(start) ?? 0;
    if (count > 0 || counts.size < COUNTERS.value) {
      counts.set(start, count + 1);
      return;
    }
    for (const [key, other] of counts) {
      if (other === 1) counts.delete(key);
      else counts.set(key, other - 1);
    }
  }

  /** Returns the frequent partners of a period in which the range had `commits` commits, and starts a new period. */
  take(commits: number, seconds: number): readonly Partner[] {
    const frequent = [...this.#counts].filter(([, count]) => count >= commits * SHARE_MIN);
    this.#counts.clear();
    return frequent
      .sort((a, b) => b[1] - a[1])
      .slice(0, PARTNERS_MAX.value)
      .map(([start, count]) => [start, Math.ceil(count / seconds)]);
  }
}
