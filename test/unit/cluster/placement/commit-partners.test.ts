/** Tests the counters of a range's commit partners. */
import { expect, it } from 'vitest';
import type { Span } from '../../../../base/span.ts';
import { key, prefixSpan } from '../../../../base/span.ts';
import { CommitPartners } from '../../../../cluster/placement/commit-partners.ts';

const span = (name: string): Span => prefixSpan(key(name));

it('finds a frequent partner among more rare ones than it has counters', () => {
  const partners = new CommitPartners();
  const own = span('own');
  for (let i = 0; i < 10_000; i++) {
    const frequent = i > 100 && i % 2 === 0 ? [span('frequent')] : [];
    partners.note(own, [own, span(`rare ${i}`), ...frequent]);
  }
  const [[start, commits] = [], ...others] = partners.take(10_000, 10);
  expect([start, others]).toEqual(['frequent', []]);
  expect(commits).toBeGreaterThan(450);
  expect(commits).toBeLessThanOrEqual(500);
  expect(partners.take(0, 10)).toEqual([]);
});
