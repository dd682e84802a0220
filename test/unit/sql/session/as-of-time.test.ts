/** Tests how a time given to AS OF SYSTEM TIME maps to an HLC timestamp. */
import { describe, expect, it } from 'vitest';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { TICKS_PER_MS, addMs } from '../../../../base/timestamp.ts';
import { timestampIfPast } from '../../../../sql/session/run/past-time.ts';
import { microsOfTimestamp } from '../../../../sql/exec/session-env.ts';

const NOW = addMs(0 as Timestamp, 5000);
const MICROS = microsOfTimestamp(NOW);

describe('the timestamp of a historical read', () => {
  it('does not depend on when it is computed', () => {
    // A time 0.9 ms after the clock's reading, within the same millisecond.
    const first = timestampIfPast(MICROS + 900n, NOW);
    expect(first).toBe(NOW + Math.ceil(0.9 * TICKS_PER_MS));
    expect(timestampIfPast(MICROS + 900n, (NOW + 17) as Timestamp)).toBe(first);
    expect(timestampIfPast(MICROS + 900n, addMs(NOW, 70_000))).toBe(first);
  });

  it('must not be in the future', () => {
    expect(timestampIfPast(MICROS + 1000n, NOW)).toBeUndefined();
    expect(timestampIfPast(MICROS + 1000n, addMs(NOW, 1))).toBe(addMs(NOW, 1));
  });

  it('is never zero, which would mean a latest read', () => {
    expect(timestampIfPast(-1_000_000_000_000_000n, NOW)).toBe(1);
  });
});
