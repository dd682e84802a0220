/** Tests that a timeline with the `driven` pace depends only on the requests made, which `explore` relies on. */
import { expect, it } from 'vitest';
import { yieldToEventLoop } from '../../../src/testing/real-time.ts';
import { Timeline } from '../../../src/testing/timeline.ts';

it('gives the same time whether or not its loop stops between two requests', async () => {
  const timeAfter = async (between: () => Promise<void>): Promise<number> => {
    const timeline = new Timeline('driven', 0, (error) => expect.unreachable(String(error)));
    const work = (iterations: number): void => {
      if (iterations > 0) timeline.defer(() => work(iterations - 1));
    };
    work(200);
    await timeline.advance(0);
    await between();
    work(200);
    await timeline.advance(0);
    return timeline.clock.monotonicMs();
  };
  expect(await timeAfter(() => Promise.resolve())).toBe(await timeAfter(yieldToEventLoop));
});
