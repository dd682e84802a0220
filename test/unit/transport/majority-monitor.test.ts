/** Tests when a node considers itself partitioned from the cluster. */
import { expect, it } from 'vitest';
import { MajorityMonitor } from '../../../cluster/transport/majority-monitor.ts';
import { ResponsiveClock } from '../../../base/responsive-clock.ts';
import { nodeScheduler } from '../../../base/env/node/node-scheduler.ts';

function make(hasMajority: boolean) {
  const world = { nowMs: 0, hasMajority };
  const clock = new ResponsiveClock({ monotonicMs: () => world.nowMs }, nodeScheduler);
  const watch = new MajorityMonitor(clock, () => world.hasMajority);
  const pass = (ms: number, has: boolean): boolean => {
    world.hasMajority = has;
    watch.onChange();
    world.nowMs += ms;
    return watch.isPartitioned;
  };
  return { watch, pass };
}

it('reports a partition one second after losing the majority, until the majority returns', () => {
  const { pass } = make(true);
  expect(pass(5000, true)).toBe(false);
  expect(pass(600, false)).toBe(false);
  expect(pass(600, false)).toBe(true);
  expect(pass(0, true)).toBe(false);
});

it('reports a partition if no peer ever connects', () => {
  const { watch, pass } = make(false);
  expect(watch.isPartitioned).toBe(false);
  expect(pass(1001, false)).toBe(true);
});
