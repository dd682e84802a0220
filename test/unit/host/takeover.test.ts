/** Tests the order in which a new supervisor restarts the nodes of a killed one, and which processes it may signal. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { HostNode } from '../../../src/app/host/directory/host-nodes.ts';
import type { Orphan } from '../../../src/app/host/supervisor/orphan.ts';
import { findOrphans } from '../../../src/app/host/supervisor/orphan.ts';
import { Takeover } from '../../../src/app/host/supervisor/takeover.ts';

type State = 'ready' | 'starting' | 'paused' | 'down';
const START_MS = 3000;
const nodeOf = (id: number): HostNode => ({
  id,
  host: '127.0.0.1',
  sqlPort: 0,
  httpPort: 0,
  peerPort: 0,
});

/** Takes over the nodes in `here`. `onTick` can change the states, and aborts by returning true. */
async function takeOver(
  initial: readonly State[],
  here: readonly number[],
  onTick: (ms: number, states: Map<number, State>) => unknown = () => false,
) {
  const states = new Map(initial.map((state, i) => [i + 1, state]));
  const voters = [...states.keys()];
  const isUp = (id: number): boolean => ['ready', 'starting'].includes(states.get(id)!);
  const [events, readyAt, stopping] = [
    [] as string[],
    new Map<number, number>(),
    new AbortController(),
  ];
  let nowMs = 0;
  const end = (id: number, how: string): true => {
    states.set(id, 'down');
    events.push(
      `${how} ${id}, ${voters.filter((each) => states.get(each) === 'ready').length} ready`,
    );
    return true;
  };
  const orphans = here.map((id): Orphan => ({
    node: nodeOf(id),
    dir: `node${id}`,
    pid: id,
    isRunning: () => Promise.resolve(states.get(id) !== 'down'),
    requestStop: () => isUp(id) && end(id, 'drain'),
    kill: () => end(id, 'kill'),
  }));
  const printed: string[] = [];
  await new Takeover(orphans, {
    clock: { monotonicMs: () => nowMs },
    sleep: (ms) => {
      nowMs += ms;
      for (const [id, atMs] of readyAt) if (atMs === nowMs) states.set(id, 'ready');
      if (onTick(nowMs, states) === true) stopping.abort();
      return nowMs < 600_000 ? Promise.resolve() : Promise.reject(new Error('stuck'));
    },
    stopping: stopping.signal,
    nodes: () => here.map(nodeOf),
    statusOf: ({ id }) => {
      const peers = voters.flatMap((nodeId) =>
        nodeId === id ? [] : { nodeId, isUp: isUp(nodeId) },
      );
      const view = {
        nodeId: id,
        isReady: states.get(id) === 'ready',
        peers,
        ranges: [{ rangeId: 1, voters }],
      };
      return Promise.resolve(isUp(id) ? view : undefined);
    },
    start: (id) => {
      states.set(id, 'starting');
      readyAt.set(id, nowMs + START_MS);
    },
    print: (text) => printed.push(text),
  }).run();
  return { events, printed, states };
}

const allReady = (count: number): State[] => Array.from({ length: count }, () => 'ready');

it.each([1, 2, 3, 5])('restarts %i nodes one at a time', async (count) => {
  const ids = allReady(count).map((_, i) => i + 1);
  const { events } = await takeOver(allReady(count), ids);
  expect(events).toEqual(ids.map((id) => `drain ${id}, ${count - 1} ready`));
});

it('replaces dead and paused nodes before it stops a healthy one', async () => {
  expect((await takeOver(['ready', 'ready', 'down'], [1, 2, 3])).events).toEqual([
    'drain 1, 2 ready',
    'drain 2, 2 ready',
  ]);
  expect((await takeOver(['ready', 'paused', 'ready'], [1, 2, 3])).events).toEqual([
    'kill 2, 2 ready',
    'drain 1, 2 ready',
    'drain 3, 2 ready',
  ]);
});

it('waits for a node of another host that the majority needs', async () => {
  const { events, printed } = await takeOver(['ready', 'ready', 'down'], [1], (ms, states) =>
    ms === 300_000 ? states.set(3, 'ready') : undefined,
  );
  expect(events).toEqual(['drain 1, 2 ready']);
  expect(printed[1]).toContain('force the restart with: quorate drain --data node1');
});

it('stops all orphans, and starts none, when the supervisor stops', async () => {
  const { states } = await takeOver(['ready', 'paused', 'ready'], [1, 2, 3], () => true);
  expect([...states.values()]).toEqual(['down', 'down', 'down']);
});

it.runIf(os.platform() === 'linux')(
  'trusts a listed process id only if it runs on the directory',
  async () => {
    const root = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-orphans-'));
    const dirs = [1, 2].map((id) => path.join(root, `node${id}`));
    for (const dir of dirs) fs.mkdirSync(dir);
    const child = spawn('sh', ['-c', 'echo; read line', 'start', '--data', dirs[0]!, '--id', '1']);
    onTestFinished(() => {
      child.kill();
      fs.rmSync(root, { recursive: true });
    });
    await once(child.stdout, 'data');
    const nodes = [1, 2].map((id) => ({ ...nodeOf(id), pid: child.pid }));
    fs.writeFileSync(path.join(root, 'cluster.json'), JSON.stringify({ nodes }));
    const orphans = await findOrphans(root, nodes);
    expect(orphans.map(({ node }) => node.id)).toEqual([1]);
    expect(orphans[0]?.kill()).toBe(true);
    await once(child, 'exit');
    expect([await orphans[0]?.isRunning(), orphans[0]?.kill()]).toEqual([false, false]);
  },
);
