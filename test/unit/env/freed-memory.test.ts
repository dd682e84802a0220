/** Tests that a process returns freed memory to the system. It needs a process of its own, and glibc. */
import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';

const MODULE = new URL('../../../base/env/node/heap/freed-memory.ts', import.meta.url);
const PROGRAM = `import { keepTrimming } from '${MODULE.href}';
  const timers = [];
  keepTrimming({ after: (_, trim) => timers.push(trim) });
  const kept = (() => Array.from({ length: 8000 }, () => Buffer.alloc(32 << 10, 1)).filter((_, i) => i % 100 === 99))();
  gc();
  gc();
  const before = process.memoryUsage.rss();
  timers[0]();
  console.log(JSON.stringify([before - process.memoryUsage.rss() > 200 << 20, kept.length, timers.length]));`;

it.runIf(process.platform === 'linux')(
  'returns the gaps between live buffers, without a warning',
  () => {
    const flags = ['--expose-gc', '--no-concurrent-array-buffer-sweeping', '--input-type=module'];
    const { stdout, stderr } = spawnSync(process.execPath, [...flags, '-e', PROGRAM], {
      encoding: 'utf8',
    });
    expect([stderr, stdout]).toEqual(['', '[true,80,2]\n']);
  },
);
