/**
 * Tests `Steps` generators: they return a value synchronously if nothing waits and a promise otherwise, and a rejection
 * is thrown at the point of the wait.
 */
import { describe, expect, it } from 'vitest';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Steps } from '../../../base/steps.ts';
import { run, wait } from '../../../base/steps.ts';

function* sum(values: readonly MaybePromise<number>[]): Steps<number> {
  let total = 0;
  for (const value of values) total += yield* wait(value);
  return total;
}

describe('steps', () => {
  it('returns a plain value when no step waits', () => {
    expect(run(sum([1, 2, 3]))).toBe(6);
  });

  it('returns a promise as soon as a step waits', async () => {
    const result = run(sum([1, Promise.resolve(2), 3, Promise.resolve(4)]));
    expect(result).toBeInstanceOf(Promise);
    expect(await result).toBe(10);
  });

  it('throws a rejection at the step that waited for it', async () => {
    function* careful(): Steps<string> {
      try {
        yield* wait(Promise.reject(new Error('lost')));
      } catch (error) {
        return `caught ${(error as Error).message}`;
      }
      return 'not reached';
    }
    expect(await run(careful())).toBe('caught lost');
    await expect(run(sum([Promise.reject(new Error('gone'))]))).rejects.toThrow('gone');
  });
});
