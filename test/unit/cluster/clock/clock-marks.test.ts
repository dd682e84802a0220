/** Tests the thinning of clock marks during a long gap. */
import { expect, it } from 'vitest';
import { type ClockMark, ClockHistory } from '../../../../base/kv/clock-history.ts';
import { EPOCH_UNIX_MS, type Timestamp } from '../../../../base/timestamp.ts';
import { keptMarks } from '../../../../cluster/clock/clock-marks.ts';

it('old marks lose precision, but their period stays known', () => {
  const markAt = (number: number): ClockMark => ({
    number,
    ts: (1e12 + number * 512) as Timestamp,
    wallMs: EPOCH_UNIX_MS + number * 500,
    isAhead: true,
    stepMs: 0,
  });
  const later = Array.from({ length: 30_000 }, (_, i) => markAt(i + 2));
  const marks = keptMarks([{ ...markAt(1), fromMs: EPOCH_UNIX_MS }, ...later]);
  expect(marks.length).toBeLessThan(8000);
  const history = new ClockHistory(marks, markAt(30_001));
  expect(history.readingsNear(markAt(20).wallMs)).toMatchObject([{ number: 1 }, { number: 60 }]);
  expect(history.ago(5000)).toEqual({ ts: markAt(29_991).ts, isReliable: true });
  expect(history.ago((30_001 - 90) * 500)).toEqual({ ts: markAt(60).ts, isReliable: false });
});
