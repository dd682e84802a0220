/** Tests splitting a loaded table and placing its leaders, by checking the statements sent to a fake database. */
import { describe, expect, it } from 'vitest';
import { spreadTable } from '../../../bench/workloads/ranges.ts';
import type { Result, Session } from '../../../bench/workload.ts';
import { SqlFailure } from '../../../bench/workload.ts';

/** Returns a fake database whose ranges have the given leaders. It rejects the first leadership transfer. */
function database(leaders: number[]): { session: Session; output: string[] } {
  const output: string[] = [];
  let refusals = 1;
  const query = (text: string): Promise<Result[]> => {
    output.push(text);
    const [, range, node] = /^ALTER RANGE (\d+) TRANSFER LEADER TO (\d+)$/.exec(text) ?? [];
    if (range !== undefined && refusals-- > 0) {
      return Promise.reject(new SqlFailure('58000', 'not now'));
    }
    if (range !== undefined) leaders[Number(range) - 10] = Number(node);
    const rows = leaders.map((leader, i) => [String(10 + i), 'a', 'b', String(leader), '1,2,3']);
    return Promise.resolve([{ rows, tag: '' }]);
  };
  const unused = (): never => {
    throw new Error('not expected');
  };
  return { session: { query, execute: unused, pipeline: unused, copyIn: unused }, output };
}

describe('a split table', () => {
  it('is split into ranges, whose leaders are spread', async () => {
    const leaders = [2, 2, 2, 2];
    const { session, output } = database(leaders);
    await spreadTable(session, 'bench_kv', [25, 50, 75]);
    expect(output.slice(0, 3)).toEqual([
      'ALTER TABLE bench_kv SPLIT AT VALUES (25)',
      'ALTER TABLE bench_kv SPLIT AT VALUES (50)',
      'ALTER TABLE bench_kv SPLIT AT VALUES (75)',
    ]);
    expect(leaders).toEqual([1, 2, 3, 1]);
    expect(output.filter((text) => text.startsWith('ALTER RANGE 11'))).toEqual([]);
  });
});
