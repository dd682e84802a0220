/** Tests `RealTimer` in a process whose timers node:test has replaced before the import. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { transformSync } from 'rolldown/utils';
import { expect, it } from 'vitest';
import { ROOT } from '../../support/project-root.ts';

const PROGRAM = `
  import { mock } from 'node:test';
  mock.timers.enable();
  const { RealTimer, yieldToEventLoop } = await import(process.argv[1]);
  const seen = [];
  const look = async () => {
    await yieldToEventLoop();
    seen.push(process.getActiveResourcesInfo().filter((name) => /Timeout|Immediate/.test(name)).join());
  };
  for (const between of [() => undefined, () => mock.timers.reset()]) {
    const timer = new RealTimer(1e9, () => seen.push('too early'));
    between();
    await look();
    timer.keepAlive(false);
    await look();
    timer.keepAlive(true);
    await look();
    await new Promise((resolve) => new RealTimer(1, resolve).keepAlive(false));
    timer.cancel();
    await look();
  }
  console.log(JSON.stringify(seen));
  process.exit();`;

it('does not poll, and keeps the process alive only if asked to', () => {
  const file = path.join(ROOT, 'src/testing/real-time.ts');
  const { code } = transformSync(file, fs.readFileSync(file, 'utf8'));
  const url = `data:text/javascript,${encodeURIComponent(code)}`;
  const flags = ['--no-warnings', '--input-type=module', '--eval'];
  const output = execFileSync(process.execPath, [...flags, PROGRAM, url], { encoding: 'utf8' });
  const states = ['Timeout', '', 'Timeout', ''];
  expect(JSON.parse(output)).toEqual([...states, ...states]);
});
