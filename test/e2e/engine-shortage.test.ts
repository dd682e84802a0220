/** Runs LevelDB in a process that has no free file descriptor. Needs `prlimit`. */
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { MAIN } from '../support/process-cluster.ts';

const BUILD = new URL('../..', pathToFileURL(MAIN)).href;
const PROGRAM = String.raw`
  import fs from 'node:fs';
  import { isShortage } from '${BUILD}base/env/node/shortage.js';
  import { LevelEngine } from '${BUILD}storage/engine/level-engine.js';
  import { readEntries } from '${BUILD}storage/engine/read-entries.js';

  const engine = new LevelEngine(process.argv[1]);
  const put = (...keys) => engine.batch(keys.map((key) => ({ key, value: Buffer.from('v') })), { sync: true });
  const count = async () => (await readEntries(engine.iterate('\0', '\xff'))).length;
  await engine.open();
  for (const table of ['\x01', "a'", '\xf0']) {
    await put(table + 1, table + 2);
    await engine.compact(table, table + 3);
  }
  // This table overlaps another one, so that a compaction has work to do.
  await put("a'1", "a'2");
  await engine.close();
  await engine.open();

  const taken = [];
  try {
    for (;;) taken.push(fs.openSync('/dev/null'));
  } catch {}
  const reads = [String(engine.getSync('\x011')), String(await engine.getMany(["a'2"])), await count()];
  await put('b');
  await engine.compact('\0', '\xff');
  for (const fd of taken) fs.closeSync(fd);
  const isRestartable = await put('c').catch(isShortage);
  await engine.close();
  await engine.open();
  console.log(JSON.stringify({ reads, isRestartable, recovered: await count() }));
`;

it.skipIf(spawnSync('prlimit').error !== undefined)(
  'reads need no descriptor, and a failed compaction loses nothing',
  () => {
    const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-shortage-'));
    onTestFinished(() => fs.rmSync(dir, { recursive: true }));
    const command = [process.execPath, '--input-type=module', '--eval', PROGRAM, dir];
    const output = execFileSync('prlimit', ['--nofile=64:64', ...command], { encoding: 'utf8' });
    expect(JSON.parse(output)).toEqual({ reads: ['v', 'v', 6], isRestartable: true, recovered: 7 });
  },
);
