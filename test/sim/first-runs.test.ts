/** The end of a new site's trials, for blocks that add a row to a list and then count that list. */
import { expect, it } from 'vitest';
import type { Actor } from './mutants/stage.ts';
import { Stage } from './mutants/stage.ts';

const add = (id: number, list: number): string[] => [
  'BEGIN',
  `INSERT INTO t VALUES (${id}, ${list}, 'x')`,
  `SELECT count(*) FROM t WHERE id BETWEEN 1 AND 99 AND n = ${list}`,
];

async function start(
  nodes: readonly [number, number, number],
): Promise<[Stage, Actor, Actor, Actor]> {
  const stage = await Stage.start(3);
  const [first, rival, late] = nodes;
  return [stage, await stage.connect(first), await stage.connect(rival), await stage.connect(late)];
}

it.each([
  [2, 2, 2],
  [1, 2, 3],
])(
  'queues a block that starts after the first has ended and before its rival reads (nodes %i, %i, %i)',
  async (...nodes) => {
    const [stage, first, rival, late] = await start(nodes);
    expect(await first.run(...add(11, 7))).toBe('1');
    await stage.untilBlocked();
    const release = stage.holdRequests(
      (request) => request.kind === 'scan' && request.reservation?.mode === 'trial',
    );
    const rivalCount = rival.send(...add(12, 7));
    await stage.untilBlocked();
    await first.run('COMMIT');
    await stage.untilBlocked();
    const lateCount = late.send(...add(13, 7));
    await stage.untilBlocked();
    release();
    expect([await stage.world.settle(rivalCount), await rival.run('COMMIT')]).toEqual([
      '2',
      'COMMIT',
    ]);
    expect([await stage.world.settle(lateCount), await late.run('COMMIT')]).toEqual([
      '3',
      'COMMIT',
    ]);
  },
);

it('reserves nothing after the first two blocks, if they have used different lists', async () => {
  const [stage, first, rival, late] = await start([2, 2, 2]);
  await first.run(...add(11, 7));
  await rival.run(...add(12, 8));
  for (const client of [first, rival]) expect(await client.run('COMMIT')).toBe('COMMIT');
  await stage.untilBlocked();
  const modes: string[] = [];
  stage.watchRequests((request) => {
    if (request.kind === 'scan' && request.reservation) modes.push(request.reservation.mode);
  });
  expect(await late.run(...add(13, 9), 'COMMIT')).toBe('COMMIT');
  expect(modes).toEqual([]);
});
