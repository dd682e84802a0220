/** Tests when a node's frames leave. Each message here is only its kind. */
import { expect, it } from 'vitest';
import { nodeId } from '../../../../base/ids.ts';
import { TS_ZERO } from '../../../../base/timestamp.ts';
import { OutgoingFrames } from '../../../../cluster/transport/outgoing-frames.ts';
import { SimClock, SimProcess, SimWorld } from '../../../../src/app/sim/world.ts';

function newFrames() {
  const world = new SimWorld(1);
  const { env } = new SimProcess(world, new SimClock(world, { skewMs: 0, rate: 1 }));
  const sent: string[] = [];
  const frames = new OutgoingFrames(env, {
    epoch: 1,
    readHlc: () => TS_ZERO,
    send: (to, frame) =>
      sent.push(`${Math.round(world.nowMs)} ms to ${to}: ${frame.subarray(32).join(' ')}`),
  });
  const send = (to: number, kind: number, mayDelay = false) =>
    frames.end(frames.begin(nodeId(to), kind), mayDelay);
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
  send(2, 1, true);
  send(3, 2, true);
  world.after(20, () => send(2, 3));
  world.after(70, () => send(2, 4, true));
  await world.run(1000);
  expect(sent).toEqual(['20 ms to 2: 1 3', '50 ms to 3: 2', '120 ms to 2: 4']);
});

it('CLOCK-3: a new generation precedes later messages, even if a delayed frame was open', async () => {
  const { world, frames, send, sent } = newFrames();
  send(2, 1, true);
  frames.setGeneration(7);
  send(2, 2);
  await world.run(1000);
  expect(sent).toEqual(['0 ms to 2: 1', '0 ms to 2: 8 7 2']);
});
