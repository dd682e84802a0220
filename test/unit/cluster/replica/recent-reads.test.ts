/** Tests that the record of reads never allows a write below a read, however much it has had to forget (TXN-24). */
import { describe, expect, it } from 'vitest';
import { RecentReads } from '../../../../cluster/leader/reads/recent-reads.ts';
import { seededRandom } from '../../../../src/app/sim/world.ts';
import type { TxnId } from '../../../../base/ids.ts';
import type { Key } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { TS_MAX, addMs } from '../../../../base/timestamp.ts';

const KEYS = 40;
const at = (ts: number): Timestamp => ts as Timestamp;

describe('the record of reads', () => {
  it('holds back closing after a write to a span that is scanned, or was when a commit conflicted', () => {
    const [worker, producer] = ['w', 'p'] as [TxnId, TxnId];
    const spans = [{ start: '\x10a' as Key, end: '\x10c' as Key }];
    const ms = (count: number): Timestamp => addMs(at(0), count);
    const record = new RecentReads(at(0), 0);
    record.hold(worker, { spans, readTs: ms(1), writtenAt: TS_MAX }, 1);
    record.noteWrites(producer, ['\x10c' as Key], ms(2), 2);
    expect(record.tryClose(ms(3), 3)).toBe(true);
    record.noteWrites(producer, ['\x10b' as Key], ms(4), 4);
    expect(record.tryClose(ms(5), 5)).toBe(false);
    record.expectMoreOf(worker, 6);
    record.release(worker);
    expect(record.tryClose(ms(7), 7)).toBe(true);
    record.noteWrites(producer, ['\x10b' as Key], ms(1000), 1000);
    expect(record.tryClose(ms(1001), 1001)).toBe(false);
    expect(record.tryClose(ms(500), 1001)).toBe(true);
    expect(record.tryClose(ms(1300), 1300)).toBe(true);
  });

  it.each([
    { padding: 0, isExact: true },
    { padding: 30_000, isExact: false },
  ])('agrees with a model, for keys of $padding more bytes', ({ padding, isExact }) => {
    const random = seededRandom(7);
    const keyOf = (n: number): Key => `\x10${String(100 + n)}${'x'.repeat(padding)}` as Key;
    const record = new RecentReads(at(0), 0);
    const reads: { from: number; to: number; ts: number; number: number }[] = [];
    const answers = new Set<string>();
    let latest = 0;
    for (let now = 1; now < 600; now++) {
      const from = random.int(0, KEYS);
      const to = from + random.int(0, 3);
      const number = random.next() < 0.2 ? ++latest : 0;
      const ts = at(now - random.int(0, 5));
      if (to === from) record.noteKeys([keyOf(from)], ts, number);
      else record.noteSpans([{ start: keyOf(from), end: keyOf(to) }], ts, number);
      reads.push({ from, to: Math.max(to, from + 1), ts: number > 0 ? Infinity : ts, number });
      if (random.next() < 0.05) {
        const covered = latest - random.int(0, 1);
        record.cover(covered, at(now));
        for (const read of reads) if (read.ts === Infinity && read.number <= covered) read.ts = now;
      }
      const [written, below] = [random.int(0, KEYS), Math.max(1, now - random.int(0, 20))];
      const isRead = reads.some(
        (read) => read.from <= written && written < read.to && read.ts >= below,
      );
      answers.add(`read ${isRead}, allowed ${record.areUnreadFrom([keyOf(written)], at(below))}`);
    }
    expect([...answers].sort()).toEqual([
      ...(isExact ? [] : ['read false, allowed false']),
      'read false, allowed true',
      'read true, allowed false',
    ]);
  });
});
