/** Tests when a node's frames leave. Each message here is only its kind. */
import { expect, it } from 'vitest';
import { nodeId } from '../../../../base/ids.ts';
import { RunQueue } from '../../../../base/run-queue.ts';
import { TS_ZERO } from '../../../../base/timestamp.ts';
import type { Urgency } from '../../../../cluster/transport/outgoing-frames.ts';
import { OutgoingFrames } from '../../../../cluster/transport/outgoing-frames.ts';
import { SimClock, SimProcess, SimWorld } from '../../../../src/app/sim/world.ts';

function newFrames(mayDelay = true) {
  const world = new SimWorld(1);
  const { env } = new SimProcess(world, new SimClock(world, { skewMs: 0, rate: 1 }));
  const sent: string[] = [];
  const frames = new OutgoingFrames(env, {
    epoch: 1,
    mayDelay,
    readHlc: () => TS_ZERO,
    send: (to, frame) =>
      sent.push(`${Math.round(world.nowMs)} ms to ${to}: ${frame.subarray(32).join(' ')}`),
  });
  const send = (to: number, kind: number, urgency?: Urgency) =>
    frames.end(frames.begin(nodeId(to), kind), urgency);
  return { world, env, frames, send, sent };
}

it('each peer gets one frame for an iteration, including its deferred tasks', async () => {
  const { world, env, send, sent } = newFrames();
  send(2, 1);
  send(3, 2);
  env.scheduler.defer(() => send(2, 3));
  await world.run(1000);
  expect(sent).toEqual(['0 ms to 2: 1 3', '0 ms to 3: 2']);
});

it("a delayed message leaves with the peer's next one, or after 50 ms", async () => {
  const { world, send, sent } = newFrames();
  send(2, 1, 'late');
  send(3, 2, 'late');
  world.after(20, () => send(2, 3));
  world.after(70, () => send(2, 4, 'late'));
  await world.run(1000);
  expect(sent).toEqual(['20 ms to 2: 1 3', '50 ms to 3: 2', '120 ms to 2: 4']);
});

it('CLOCK-3: a new generation precedes later messages, even if a delayed frame was open', async () => {
  const { world, frames, send, sent } = newFrames();
  send(2, 1, 'late');
  frames.setGeneration(7);
  send(2, 2);
  await world.run(1000);
  expect(sent).toEqual(['0 ms to 2: 1', '0 ms to 2: 8 7 2']);
});

it('an iteration writes the oldest frame and the urgent ones, and the others collect further messages', async () => {
  const { world, env, send, sent } = newFrames();
  for (const to of [2, 3]) send(to, 1);
  send(6, 1, 'idle');
  send(4, 1);
  send(5, 1, 'urgent');
  env.scheduler.deferLast(() => [4, 5].forEach((to) => send(to, 2)));
  await world.run(1000);
  expect(sent).toEqual(
    ['2: 1', '5: 1', '3: 1', '4: 1 2', '5: 2', '6: 1'].map((each) => `0 ms to ${each}`),
  );
});

it('a busy node keeps a message that no client waits for, but for at most 20 ms', async () => {
  const { world, env, send, sent } = newFrames();
  const work = (): void => {
    send(90, 0);
    env.scheduler.deferLast(work);
  };
  send(91, 0);
  work();
  for (const to of [2, 3]) send(to, 1, 'idle');
  world.after(7, () => send(2, 2));
  await world.run(30);
  expect(sent.filter((each) => !each.includes('to 9'))).toEqual([
    '7 ms to 2: 1 2',
    '20 ms to 3: 1',
  ]);
});

it('each peer gets the same messages in the same order without the shortcut, in more frames', async () => {
  const play = async (mayDelay: boolean) => {
    const { world, frames, send, sent } = newFrames(mayDelay);
    const { random } = world;
    for (let i = 0; i < 2000; i++) {
      const [to, urgency] = [
        random.int(1, 9),
        (['urgent', 'prompt', 'idle', 'late'] as const)[random.int(0, 3)],
      ];
      world.after(random.next() * 2, () =>
        i % 500 === 0 ? frames.flush() : send(to, i % 256, urgency),
      );
    }
    await world.run(53);
    const byPeer = new Map<string, string>();
    for (const [, to = '', kinds] of sent.map((each) => /to (\d):(.*)/.exec(each)!))
      byPeer.set(to, (byPeer.get(to) ?? '') + kinds!);
    return { byPeer, count: sent.length };
  };
  const [on, off] = [await play(true), await play(false)];
  expect(on.byPeer).toEqual(off.byPeer);
  expect(on.count).toBeLessThan(0.7 * off.count);
});

it('all frames leave before the next time slice of long work', async () => {
  const { world, env, send, sent } = newFrames();
  const runQueue = new RunQueue(env);
  Object.assign(env.scheduler, { runQueue });
  await world.run(10);
  for (const to of [2, 3, 4, 5]) send(to, 1);
  send(6, 1, 'idle');
  expect(await world.settle(runQueue.nextTurn().then(() => sent.length))).toBe(5);
});
