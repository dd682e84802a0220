import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { transformSync } from 'rolldown/utils';
import { expect, it } from 'vitest';

const FILE = new URL('../../../base/env/node/early-optimization.ts', import.meta.url);
const { code } = transformSync('module.ts', readFileSync(FILE, 'utf8'));

/** Counts the calls until V8 optimizes a function. Without a compiler thread, the count is exact. */
function callsUntilOptimized(setup: string, ...flags: string[]): number {
  const script = `${code} ${setup}
    function warm(row) { return row.a + row.b * 2; }
    function count() {
      let calls = 0;
      for (; !%ActiveTierIsTurbofan(warm) && calls < 1e6; calls++) warm({ a: calls, b: 1 });
      return calls;
    }
    %NeverOptimizeFunction(count);
    console.log(String(count()));`;
  const fixed = ['--allow-natives-syntax', '--no-concurrent-recompilation', '--input-type=module'];
  const run = spawnSync(process.execPath, [...fixed, ...flags, '-e', script], { encoding: 'utf8' });
  expect(run.stderr).toBe('');
  return Number(run.stdout);
}

it('optimizes sooner only on Node.js 20, unless the user has set a budget', () => {
  const usual = callsUntilOptimized('');
  const early = callsUntilOptimized('optimizeEarly();');
  if (process.versions.node.startsWith('20.')) {
    expect(early).toBeLessThan(usual / 3);
    expect(callsUntilOptimized('optimizeEarly();', '--interrupt-budget=67584')).toBe(usual);
  } else expect(early).toBe(usual);
});
