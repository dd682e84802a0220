/** The marks of the golden SQL scripts, as far as they can be checked without PostgreSQL. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, it } from 'vitest';
import { problemsOf } from '../../support/script-comparison.ts';
import { manualEntries, marksOf } from '../../support/script-marks.ts';
import type { Outcome } from '../../support/script-outcomes.ts';
import type { Reply, Report } from '../../support/script-replies.ts';
import { ALL_SCRIPTS, SCRIPTS_DIR } from '../../support/script-shards.ts';
import { parseBlocks } from '../../support/sql-golden.ts';

it('every mark precedes a command, and names an entry of the manual', () => {
  const entries = manualEntries();
  const problems = ALL_SCRIPTS.flatMap((name) => {
    const blocks = parseBlocks(readFileSync(path.join(SCRIPTS_DIR, name), 'utf8'));
    const written = marksOf({ comments: blocks.flatMap(({ head }) => head) });
    const attached = blocks.flatMap(({ commands }) => commands.flatMap(marksOf));
    return [
      ...(written.length > attached.length ? [`${name}: a mark precedes no command`] : []),
      ...written
        .filter(({ entry }) => !entries.has(entry))
        .map(({ entry }) => `${name}: the manual has no entry "${entry}"`),
    ];
  });
  expect(problems).toEqual([]);
});

describe('the comparison', () => {
  const rows = (...values: string[]): Partial<Reply> => ({
    results: [{ columns: undefined, rows: values.map((value) => [value]), tag: 'SELECT' }],
  });
  const error = (fields: Partial<Report> = {}): Partial<Reply> => ({
    error: { severity: 'ERROR', sqlState: '22023', message: 'wrong', ...fields },
  });

  /** `replies` are those of Quorate, PostgreSQL 18 and PostgreSQL 15. */
  function verdict(marks: string, ...replies: Partial<Reply>[]): string {
    const command = parseBlocks(`${marks}\n> x`.trim())[0]!.commands[0]!;
    const [ours = [], on18 = [], on15 = []] = replies.map((fields): Outcome[] => {
      const reply = { command, notices: [], results: [], parameters: [], ...fields };
      return [{ command, reply, wait: undefined, notifications: [] }];
    });
    return problemsOf(ours, { 18: on18, 15: on15 }).join() || 'accepted';
  }

  it.each<[string, string, ...Partial<Reply>[]]>([
    ['accepted', '', rows('a'), rows('a')],
    ['unmarked', '', rows('a', 'b'), rows('b', 'a')],
    ['unmarked', '', error(), error({ position: 1 })],
    ['accepted', '', error({ sqlState: '40001' }), error({ sqlState: '40001', message: 'x' })],
    ['accepted', '# differs: limits', error(), rows('a')],
    ['stale', '# differs: limits', error(), error()],
    ['too broad', '# differs: limits', error(), error({ message: 'x' })],
    ['accepted', '# differs: row-order', rows('a', 'b'), rows('b', 'a')],
    ['unmarked', '# differs: row-order', rows('a', 'a', 'b'), rows('b', 'b', 'a')],
    ['accepted', '# differs: error-wording', error(), error({ message: 'x' })],
    ['unmarked', '# differs: error-wording', error(), error({ sqlState: '42601' })],
    ['stale', '# differs: error-wording\n# differs: error-detail', error(), error({ hint: 'x' })],
    ['accepted', '# differs: postgres-15', rows('a'), rows('b'), rows('a')],
    ['unmarked', '# differs: postgres-15', rows('a'), rows('b'), rows('c')],
    ['stale', '# differs: postgres-15', rows('a'), rows('a'), rows('a')],
    ['accepted', '# differs throughout: additions', rows('a'), error()],
    ['stale', '# differs throughout: additions', rows('a'), rows('a')],
  ])('case %#: %s with "%s"', (expected, marks, ...replies) => {
    expect(verdict(marks, ...replies)).toContain(expected);
  });
});
