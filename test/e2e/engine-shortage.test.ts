/** Runs LevelDB in a process that has no free file descriptor. Needs `prlimit`. */
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { WireClient } from '../../src/app/client/wire-client.ts';
import { must } from '../../base/assert.ts';
import { Command, nodesIn, statusOf } from '../support/command.ts';
import { freePorts } from '../support/free-ports.ts';
import { MAIN, until } from '../support/process-cluster.ts';

const SOURCES = new URL('../..', import.meta.url).href;
const PROGRAM = String.raw`
  import fs from 'node:fs';
  import { isShortage } from '${SOURCES}base/env/node/shortage.ts';
  import { LevelEngine } from '${SOURCES}storage/engine/level-engine.ts';
  import { readEntries } from '${SOURCES}storage/engine/read-entries.ts';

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

const LACKS_PRLIMIT = spawnSync('prlimit').error !== undefined;

it.skipIf(LACKS_PRLIMIT)('reads need no descriptor, and a failed compaction loses nothing', () => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-shortage-'));
  onTestFinished(() => fs.rmSync(dir, { recursive: true }));
  const command = [process.execPath, '--input-type=module', '--eval', PROGRAM, dir];
  const output = execFileSync('prlimit', ['--nofile=64:64', ...command], { encoding: 'utf8' });
  expect(JSON.parse(output)).toEqual({ reads: ['v', 'v', 6], isRestartable: true, recovered: 7 });
});

/** The table cache holds 64 of the 150 tables. Each shortage ends when a read has begun to wait. */
const UNCACHED_READS = String.raw`
  import fs from 'node:fs';
  import { SHORTAGE_WAITS } from '${SOURCES}base/env/node/shortage.ts';
  import { LEVEL_ENGINE_DEFAULTS, LevelEngine } from '${SOURCES}storage/engine/level-engine.ts';
  import { readEntries } from '${SOURCES}storage/engine/read-entries.ts';

  const taken = [];
  const free = () => taken.splice(0).forEach((fd) => fs.closeSync(fd));
  const afterFailure = (call) => () => {
    try { return call(); } finally { free(); }
  };
  const shortages = {
    ...SHORTAGE_WAITS,
    despiteShortage: (call) => SHORTAGE_WAITS.despiteShortage(() => call().finally(free)),
    despiteShortageSync: (call) => SHORTAGE_WAITS.despiteShortageSync(afterFailure(call)),
    whenFilesCanOpen: afterFailure(SHORTAGE_WAITS.whenFilesCanOpen),
  };
  const engine = new LevelEngine(process.argv[1], { ...LEVEL_ENGINE_DEFAULTS, openFilesMax: 74, shortages });
  await engine.open();
  const keys = Array.from({ length: 150 }, (_, i) => String(100 + i));
  for (const key of keys) {
    await engine.batch([{ key, value: Buffer.from('v') }], { sync: false });
    await engine.compact(key, key);
  }
  const reads = [
    () => keys.map((key) => engine.getSync(key)),
    () => engine.getMany(keys),
    () => readEntries(engine.iterate('0', '9')),
  ];
  for (const read of reads) {
    try {
      for (;;) taken.push(fs.openSync('/dev/null'));
    } catch {}
    fs.writeSync(1, (await read()).filter(Boolean).length + ' ' + taken.length + ';');
  }
`;

it.skipIf(LACKS_PRLIMIT)('reads that must open a table wait for a descriptor', () => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-shortage-'));
  onTestFinished(() => fs.rmSync(dir, { recursive: true }));
  const command = [process.execPath, '--input-type=module', '--eval', UNCACHED_READS, dir];
  const output = execFileSync('prlimit', ['--nofile=64:64', ...command], { encoding: 'utf8' });
  expect(output).toBe('150 0;150 0;150 0;');
});

/** Loaded into a node. On SIGUSR2, LevelDB compacts while the process has no free descriptor. */
const COMPACT_ON_SIGNAL = String.raw`
  const fs = require('node:fs');
  const { ClassicLevel } = require('node:module').createRequire(${JSON.stringify(MAIN)})('classic-level');
  const open = ClassicLevel.prototype._open;
  ClassicLevel.prototype._open = function (options) {
    if (this.location.endsWith('state')) process.on('SIGUSR2', async () => {
      const compact = () => this.compactRange(Buffer.of(0), Buffer.of(255, 255));
      const taken = [];
      try {
        for (;;) taken.push(fs.openSync('/dev/null'));
      } catch {}
      await compact();
      for (const fd of taken) fs.closeSync(fd);
      fs.writeFileSync(__filename + '.done', '');
    });
    return open.call(this, options);
  };
`;

it.skipIf(LACKS_PRLIMIT)(
  'the supervisor restarts a node after a failed compaction, with all data',
  async () => {
    const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-shortage-'));
    const [hook, data] = [path.join(dir, 'hook.cjs'), path.join(dir, 'data')];
    fs.writeFileSync(hook, COMPACT_ON_SIGNAL);
    const [port = 0] = await freePorts(3);
    const flags = `--sql-port ${port} --http-port ${port + 1} --peer-port ${port + 2} --nodes-per-host 1 --memory 512MiB --restart-after 1`;
    const prefix = ['env', `NODE_OPTIONS=--require ${hook}`, 'prlimit', '--nofile=1024:1024'];
    const start = new Command(['start', '--data', data, ...flags.split(' ')], prefix);
    onTestFinished(async () => {
      start.child.kill('SIGINT');
      await start.exit;
      fs.rmSync(dir, { recursive: true });
    });
    const pid = (): number => must(nodesIn(data)[0]).pid;
    const connectAfter = async (line: string): Promise<WireClient> => {
      const host = '127.0.0.1';
      const isReady = async () =>
        start.output.includes(line) && (await statusOf({ host, httpPort: port + 1 }))?.isReady;
      await until(line, isReady, () => start.output);
      const client = await WireClient.connect({ host, port, user: 'quorate', database: 'quorate' });
      onTestFinished(() => client.close());
      return client;
    };
    await (await connectAfter('Ctrl-C')).query('CREATE TABLE t (id int PRIMARY KEY, v text)');
    // Recovery turns LevelDB's log into a table, which gives the compaction work to do.
    process.kill(pid(), 'SIGKILL');
    const client = await connectAfter('ended: SIGKILL');
    process.kill(pid(), 'SIGUSR2');
    await until('the compaction', () => fs.existsSync(`${hook}.done`));
    let count = 0;
    const fillMemtable = async (): Promise<void> => {
      for (; count < 500; count++)
        await client.query(`INSERT INTO t VALUES (${count}, repeat('x', 200000))`);
    };
    await expect(fillMemtable()).rejects.toBeInstanceOf(Error);
    const after = await connectAfter('ended: exit code 4');
    const [result] = await after.query(`SELECT sum(length(v)) FROM t WHERE id < ${count}`);
    expect(result?.rows).toEqual([[String(count * 200_000)]]);
  },
);
